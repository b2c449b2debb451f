// Carries a WireGuard client's DNS queries from its gateway to the node that can reach the
// resolver.
//
// A socket of the gateway has the gateway's address, routes and permissions. The policy may give
// the client a resolver that the gateway must not reach, so the gateway passes the query to the
// client's router or exit node, which checks the client's permissions and sends it. Every daemon
// has both sides. Event loop thread only.
#pragma once
#include <list>

#include "daemon/dns/name_table.h"
#include "daemon/dns/upstream_query.h"
#include "node/messaging/message_receiver.h"
#include "proto/wire/relayed_query.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class DnsRelay {
 public:
  // Limits on the queries that this node sends for others. More are answered as failed.
  static constexpr std::size_t kQueriesMax = 256;
  static constexpr std::ptrdiff_t kQueriesPerGatewayMax = 128;

  struct Options {
    std::function<const NameTable&()> names;
    std::function<bool()> has_tun;
  };

  // The engine must be open.
  DnsRelay(runtime::Engine& engine, Options options);
  DnsRelay(const DnsRelay&) = delete;

  // See UpstreamQuery::Relay. The result must not outlive this object.
  std::shared_ptr<void> send(const Id& via, const wire::RelayedQuery& query,
                             UpstreamQuery::Done done);
  // Returns true if the event was for this object.
  bool handle(const node::Event& event);

 private:
  struct Served {
    Id gateway;
    std::unique_ptr<UpstreamQuery> query{};
  };

  void serve(const Id& gateway, node::IncomingParcel request);
  std::vector<Endpoint> permitted_resolvers(const Id& gateway,
                                            const wire::RelayedQuery& query) const;

  runtime::Engine& engine_;
  const Options options_;
  std::map<std::uint64_t, UpstreamQuery::Done> sent_;  // by call; DnsServer limits their number
  ResolverHealth health_;
  std::list<Served> served_;
};

}  // namespace ginnel::daemon

#include "daemon/overlay_dns/dns_relay.h"

#include "daemon/dns/dns_server.h"
#include "io/clock.h"
#include "node/client_dns.h"
#include "node/core/reserved_channels.h"
#include "node/messaging/message_sender.h"
#include "proto/wire/signing.h"

namespace ginnel::daemon {

DnsRelay::DnsRelay(runtime::Engine& engine, Options options)
    : engine_(engine), options_(std::move(options)) {
  engine_.node().receiver().subscribe(node::kDnsRelayChannel, node::KcpStreamKind::kRequests);
}

std::shared_ptr<void> DnsRelay::send(const Id& via, const wire::RelayedQuery& query,
                                     UpstreamQuery::Done done) {
  const std::uint64_t call = engine_.next_call_id();
  sent_.emplace(call, std::move(done));
  engine_.node().messages().request(io::now(), call, via.text(), node::kDnsRelayChannel,
                                    wire::to_bytes(query), UpstreamQuery::kTimeout);
  const auto cancel = [call](DnsRelay* relay) {
    if (relay->sent_.erase(call) > 0) relay->engine_.node().cancel(call);
  };
  return std::shared_ptr<DnsRelay>(this, cancel);
}

bool DnsRelay::handle(const node::Event& event) {
  if (const auto* completed = std::get_if<node::RequestCompleted>(&event)) {
    const auto caller = sent_.extract(completed->call);
    if (!caller) return false;
    const bool is_valid = completed->reply && completed->reply->size() <= dns::kMessageBytesMax;
    caller.mapped()(is_valid ? ConstBytes(*completed->reply) : ConstBytes());
    return true;
  }
  const auto* ready = std::get_if<node::RequestReady>(&event);
  if (!ready || ready->channel != node::kDnsRelayChannel) return false;
  while (auto request = engine_.node().receiver().take(
             io::now(), ready->from, node::kDnsRelayChannel, node::KcpStreamKind::kRequests))
    serve(ready->from, *std::move(request));
  return true;
}

void DnsRelay::serve(const Id& gateway, node::IncomingParcel request) {
  const auto query = wire::parse<wire::RelayedQuery>(request.data);
  const bool has_capacity =
      served_.size() < kQueriesMax &&
      std::ranges::count(served_, gateway, &Served::gateway) < kQueriesPerGatewayMax;
  std::vector<Endpoint> resolvers;
  if (query && has_capacity) resolvers = permitted_resolvers(gateway, *query);
  if (resolvers.empty()) return engine_.node().messages().reply(io::now(), request, {});

  const ByteVector message = to_vector(query->message);
  const auto served = served_.insert(served_.end(), Served{gateway});
  // Shared because a std::function must be copyable.
  const auto held = std::make_shared<node::IncomingParcel>(std::move(request));
  const auto done = [this, served, held](ConstBytes response) {
    engine_.node().messages().reply(io::now(), *held, {.data = response});
    served_.erase(served);
  };
  served->query = std::make_unique<UpstreamQuery>(
      engine_.loop(), health_, std::move(resolvers),
      query->uses_tcp ? dns::Transport::kTcp : dns::Transport::kUdp, message, done);
}

std::vector<Endpoint> DnsRelay::permitted_resolvers(const Id& gateway,
                                                    const wire::RelayedQuery& query) const {
  if (!options_.has_tun() || query.message.size() > dns::kQueryBytesMax) return {};
  const auto parsed = dns::parse_query(query.message);
  if (!parsed || parsed->error != dns::Rcode::kNoError) return {};
  const std::vector<Endpoint> split = options_.names().split_resolvers(parsed->name);
  if (!node::may_relay_query(engine_.node(), gateway, query, split)) return {};
  return split.empty() ? host_resolvers() : std::vector{query.resolver};
}

}  // namespace ginnel::daemon

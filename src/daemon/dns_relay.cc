#include "daemon/dns_relay.h"

#include "base/internet.h"
#include "daemon/dns/dns_server.h"
#include "io/clock.h"
#include "node/common/reserved_channels.h"
#include "proto/wire/signing.h"

namespace ginnel::daemon {

bool allows_flow(const node::Node& node, const Address& source, const Endpoint& destination,
                 std::uint8_t protocol) {
  const auto& gate = node.access().access_policy();
  return !gate || gate->filter.allows_flow(source, destination, protocol);
}

DnsRelay::DnsRelay(runtime::Engine& engine, Options options)
    : engine_(engine), options_(std::move(options)) {
  engine_.node().receiver().subscribe(node::kDnsRelayChannel, node::KcpStreamKind::kRequests);
}

std::shared_ptr<void> DnsRelay::send(const Id& via, const wire::RelayedQuery& query,
                                     UpstreamQuery::Done done) {
  const std::uint64_t call = options_.next_call_id();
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

void DnsRelay::serve(const Id& gateway, node::IncomingRecord request) {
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
  const auto held = std::make_shared<node::IncomingRecord>(std::move(request));
  const auto done = [this, served, held](ConstBytes response) {
    engine_.node().messages().reply(io::now(), *held, {.data = response});
    served_.erase(served);
  };
  served->query = std::make_unique<UpstreamQuery>(
      engine_.loop(), health_, std::move(resolvers),
      query->uses_tcp ? dns::Transport::kTcp : dns::Transport::kUdp, message, done);
}

// A gateway can forge its clients' packets, so it gains nothing here as long as the client could
// have sent the same query through this node. The query will have this node's address, which a
// server may trust, so it goes only to a resolver that the policy has for the name.
std::vector<Endpoint> DnsRelay::permitted_resolvers(const Id& gateway,
                                                    const wire::RelayedQuery& query) const {
  const node::Node& node = engine_.node();
  const auto is_client = [&](const auto& entry) {
    return entry.second.gateway == gateway &&
           std::ranges::count(entry.second.addresses, query.client) > 0;
  };
  if (!options_.has_tun() || std::ranges::none_of(node.clients().all(), is_client)) return {};
  if (!allows_flow(node, query.client, query.resolver, query.uses_tcp ? acl::kTcp : acl::kUdp))
    return {};
  const auto parsed = dns::parse_query(query.message);
  if (!parsed || parsed->error != dns::Rcode::kNoError) return {};

  const std::vector<Prefix>& advertised = node.routes().policy().advertised;
  const std::vector<Endpoint> split = options_.names().split_resolvers(parsed->name);
  const Address& address = query.resolver.address;
  const bool is_own = std::ranges::count(node.self().addresses, address) > 0;
  if (split.empty()) {
    const bool is_for_exit = is_own && query.resolver.port == kOverlayDnsPort &&
                             std::ranges::any_of(advertised, is_exit);
    return is_for_exit ? host_resolvers() : std::vector<Endpoint>();
  }
  const auto leads_there = [&](const Prefix& range) {
    return covers(range, Prefix::host(address)) && (!is_exit(range) || is_public(address));
  };
  const bool is_served = is_own || std::ranges::any_of(advertised, leads_there);
  if (!is_served || std::ranges::count(split, query.resolver) == 0) return {};
  return {query.resolver};
}

}  // namespace ginnel::daemon

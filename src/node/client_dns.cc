#include "node/client_dns.h"

#include "base/internet.h"
#include "node/routing/acl/acl_enforcer.h"

namespace ginnel::node {

bool allows_flow(const Node& node, const Address& source, const Endpoint& destination,
                 std::uint8_t protocol) {
  const auto& gate = node.access().access_policy();
  return !gate || gate->filter.allows_flow(source, destination, protocol);
}

bool has_full_tunnel(const Node& node, const Address& client) {
  const Session* tunnel = node.wg_clients().find_by_address(client);
  if (!tunnel || !tunnel->has_mesh_access()) return false;
  const WgClientList::Client* found = node.clients().find(tunnel->wg_client->name);
  return found && found->profile &&
         std::ranges::any_of(found->profile->as<records::WgProfile>().allowed_ips, is_exit);
}

// A gateway can forge its clients' packets, so it gains nothing here as long as the client could
// have sent the same query through this node. The query will have this node's address, which a
// server may trust, so it goes only to a resolver that the policy has for the name.
bool may_relay_query(const Node& node, const Id& gateway, const wire::RelayedQuery& query,
                     const std::vector<Endpoint>& split_resolvers) {
  const auto is_sender = [&](const auto& entry) {
    return entry.second.gateway == gateway &&
           std::ranges::count(entry.second.addresses, query.client) > 0;
  };
  if (std::ranges::none_of(node.clients().all(), is_sender)) return false;
  if (!allows_flow(node, query.client, query.resolver, query.uses_tcp ? acl::kTcp : acl::kUdp))
    return false;

  const std::vector<Prefix>& advertised = node.routes().policy().advertised;
  const Address& address = query.resolver.address;
  const bool is_own = std::ranges::count(node.self().addresses, address) > 0;
  if (split_resolvers.empty()) {
    return is_own && query.resolver.port == kOverlayDnsPort &&
           std::ranges::any_of(advertised, is_exit);
  }
  const auto leads_there = [&](const Prefix& range) {
    return covers(range, Prefix::host(address)) && (!is_exit(range) || is_public(address));
  };
  if (std::ranges::count(split_resolvers, query.resolver) == 0) return false;
  return is_own || std::ranges::any_of(advertised, leads_there);
}

}  // namespace ginnel::node

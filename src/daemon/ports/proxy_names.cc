#include "daemon/ports/proxy_names.h"

#include "base/internet.h"
#include "base/printable.h"
#include "daemon/routing/network_planner.h"
#include "io/clock.h"
#include "local_api/status/peers.h"
#include "node/messaging/streams.h"
#include "node/node.h"

namespace ginnel::daemon {
namespace {

std::vector<Address> member_addresses(const node::Node& node, const Id& id) {
  if (id == node.self().id) return node.self().addresses;
  std::vector<Address> out;
  for (const std::string& text : lookup_peer(node, id).addresses) {
    if (const auto address = Address::parse(text)) out.push_back(*address);
  }
  return out;
}

std::vector<Endpoint> exit_node_resolvers(const node::Node& node) {
  const node::RouteEntry* const route = find_exit_route(node);
  if (!route) return {};
  std::vector<Endpoint> out;
  for (const Address& address : member_addresses(node, route->router))
    out.push_back({address, kOverlayDnsPort});
  return out;
}

}  // namespace

std::string proxy_peer(const OverlayDns& overlay_dns, const std::string& host) {
  if (Id::parse(host)) return host;
  const NameTable& names = overlay_dns.names();
  return names.missing_member(names.full_name(wire::canonical_dns_name(host))).value_or("");
}

tcp_switch::NameInfo look_up_proxy_name(node::Node& node, const OverlayDns& overlay_dns,
                                        const std::string& host) {
  if (const auto id = Id::parse(host)) return {.addresses = member_addresses(node, *id)};
  const NameTable& names = overlay_dns.names();
  const std::string name = wire::canonical_dns_name(host);
  if (const std::string_view tag = names.service_tag(names.full_name(name)); !tag.empty())
    return {.addresses = node.streams().service_addresses(io::now(), tag)};
  tcp_switch::NameInfo out{.addresses = names.addresses(name)};
  if (!out.addresses.empty() || name.find('.') == name.npos || names.lookup(name)) return out;
  out.resolvers = names.split_resolvers(name);
  if (out.resolvers.empty()) return {.resolvers = exit_node_resolvers(node)};
  const Address first = out.resolvers.front().address;
  std::erase_if(out.resolvers, [&](const Endpoint& resolver) {
    return !overlay_dns.may_forward(node.self().addresses.front(), resolver);
  });
  if (out.resolvers.empty()) {
    // `ginnel nc` retries this code, which gives a new node time to learn its routes.
    out.error = Error{Errc::kUnknownPeer,
                      "cannot resolve " + printable(host) +
                          ": no active route leads to its resolver " + first.text(),
                      "accept one with `ginnel route accept`"};
  }
  return out;
}

}  // namespace ginnel::daemon

#include "runtime/engine/host_network.h"

#include <algorithm>
#include <array>
#include <set>

#include "io/network_reader.h"
#include "io/resolve.h"
#include "io/underlay.h"

namespace ginnel::runtime {
namespace {

// Tailscale allocates from 100.64.0.0/10 (RFC 6598).
const Prefix kTailscale = *Prefix::parse("100.64.0.0/10");

// Tunnels that can be a port of a bridge. A TAP device is not listed, as it usually leads to a VM.
constexpr std::array<std::string_view, 6> kEthernetTunnelKinds = {
    "vxlan", "geneve", "gretap", "ip6gretap", "erspan", "ip6erspan"};

// Includes the bridges, bonds and VLANs above a tunnel, unless they have a default route. The
// host's only uplink may be a VPN. That interface does not count as a tunnel.
std::set<io::InterfaceIndex> tunnel_interfaces(const HostNetwork& network,
                                               std::optional<io::InterfaceIndex> uplink) {
  std::set<io::InterfaceIndex> out;
  std::vector<const io::Interface*> pending;
  for (const io::Interface& link : network.interfaces) {
    if (std::ranges::count(kEthernetTunnelKinds, std::string_view(link.kind)) > 0)
      pending.push_back(&link);
  }
  while (!pending.empty()) {
    const io::Interface& below = *pending.back();
    pending.pop_back();
    for (const io::Interface& link : network.interfaces) {
      const bool is_above =
          link.lower == below.index || (link.index == below.master && link.kind != "vrf");
      if (is_above && out.insert(link.index).second) pending.push_back(&link);
    }
  }
  for (const io::Route& route : network.routes) {
    if (route.is_unicast() && route.is_default()) out.erase(route.index);
  }
  for (const io::Interface& link : network.interfaces) {
    if (link.tunnel) out.insert(link.index);
  }
  if (uplink) out.erase(*uplink);
  return out;
}

Address source_toward(io::NetworkReader& reader, const Address& destination) {
  return reader.look_up({.to = destination}).value_or(io::Route{}).source;
}

}  // namespace

Result<HostNetwork, Error> read_host_network() {
  auto reader = io::NetworkReader::open();
  if (!reader) return Fail(reader.error());
  auto interfaces = (*reader)->interfaces();
  if (!interfaces) return Fail(interfaces.error());
  auto addresses = (*reader)->addresses();
  if (!addresses) return Fail(addresses.error());
  auto routes = (*reader)->routes();
  if (!routes) return Fail(routes.error());
  return HostNetwork{*std::move(interfaces), *std::move(addresses), *std::move(routes),
                     source_toward(**reader, kDefaultRouteProbe),
                     source_toward(**reader, *Address::parse("fc00::1"))};
}

std::optional<io::InterfaceIndex> uplink_toward(const HostNetwork& network,
                                                const Address& destination,
                                                const std::vector<Address>& overlay) {
  std::optional<io::InterfaceIndex> out;
  const auto own =
      std::ranges::find(network.addresses, destination, &io::InterfaceAddress::address);
  if (own != network.addresses.end()) {
    out = own->index;
  } else if (const auto reader = io::NetworkReader::open()) {
    if (const auto route = (*reader)->look_up({.to = destination})) out = route->index;
  }
  const bool is_overlay = std::ranges::any_of(network.addresses, [&](const auto& entry) {
    return entry.index == out && std::ranges::count(overlay, entry.address) > 0;
  });
  return is_overlay ? std::nullopt : out;
}

LocalAddresses reachable_addresses(const HostNetwork& network,
                                   std::optional<io::InterfaceIndex> uplink) {
  LocalAddresses out;
  const auto tunneled = tunnel_interfaces(network, uplink);
  for (const io::InterfaceAddress& entry : network.addresses) {
    const bool on_tunnel = tunneled.contains(entry.index);
    if (on_tunnel || !entry.usable || entry.address.is_loopback() ||
        entry.address.is_link_local()) {
      continue;
    }
    out.subnets.push_back(Prefix::make(entry.address, entry.length));
    out.addresses.push_back(entry.address);
  }
  return out;
}

PrefixSet specific_routes(const HostNetwork& network) {
  std::vector<Prefix> out;
  for (const io::InterfaceAddress& entry : network.addresses)
    out.push_back(Prefix::make(entry.address, entry.length));
  for (const io::Route& route : network.routes) {
    // A blackhole or prohibit route counts too, so that no choice of uplink overrides it.
    if (route.type != io::RouteType::kThrow && !route.is_default() &&
        !io::is_overlay_table(route.table))
      out.push_back(route.target);
  }
  return PrefixSet(std::move(out));
}

path::TunnelRanges tunnel_ranges(const HostNetwork& network,
                                 std::optional<io::InterfaceIndex> uplink) {
  std::vector<path::RoutedRange> out;
  std::vector<Prefix> untunneled;
  const auto tunneled = tunnel_interfaces(network, uplink);
  const auto add = [&](const Prefix& range, io::InterfaceIndex index) {
    if (range.address.is_link_local()) return;
    if (!tunneled.contains(index)) return untunneled.push_back(range);
    // A host with Tailscale has one route per peer. The range that contains them all is enough.
    const Prefix aggregate = kTailscale.contains(range.address) ? kTailscale : range;
    if (std::ranges::find(out, aggregate, &path::RoutedRange::range) == out.end()) {
      out.push_back({aggregate, true});
    }
  };
  for (const io::InterfaceAddress& entry : network.addresses) {
    add(Prefix::make(entry.address, entry.length), entry.index);
  }
  for (const io::Route& route : network.routes) {
    if (io::is_overlay_table(route.table)) continue;  // not used by underlay packets
    if (route.is_unicast() && !route.is_default()) add(route.target, route.index);
  }
  const std::size_t tunnels = out.size();
  for (const Prefix& range : untunneled) {
    const bool inside = std::any_of(out.begin(), out.begin() + static_cast<std::ptrdiff_t>(tunnels),
                                    [&](const auto& t) { return t.range.overlaps(range); });
    if (inside) out.push_back({range, false});
  }
  return path::TunnelRanges(
      std::move(out),
      {specific_routes(network), network.source_v4.is_private(), network.source_v6.is_private()});
}

bool is_ipv6_only(const HostNetwork& network) {
  bool has_ipv6 = false;
  for (const io::Route& route : network.routes) {
    if (!route.is_unicast() || !route.is_default() || io::is_overlay_table(route.table)) continue;
    if (route.target.address.is_v4()) return false;
    has_ipv6 = true;
  }
  return has_ipv6;
}

path::Nat64 discover_nat64() {
  const auto network = read_host_network();
  if (!network || !is_ipv6_only(*network)) return {};
  return path::Nat64::discover(io::resolve(path::Nat64::kDiscoveryHostPort));
}

std::optional<std::uint32_t> interface_mtu(const HostNetwork& network, io::InterfaceIndex index) {
  const auto out = std::ranges::find(network.interfaces, index, &io::Interface::index);
  return out == network.interfaces.end() ? std::nullopt : std::optional(out->mtu_bytes);
}

}  // namespace ginnel::runtime

#include "daemon/host_network/host_layout.h"

#include "base/internet.h"
#include "io/underlay.h"

namespace ginnel::daemon {
namespace {

constexpr Prefix kLinkLocalIpv4{Address::v4(169, 254, 0, 0), io::kV4Offset + 16};
constexpr Prefix kLinkLocalIpv6{Address{{0xfe, 0x80}}, 10};

// Matches the names that Docker and Podman generate. Any other bridge may lead to a LAN.
bool is_container_bridge(std::string_view name) {
  const auto is_numbered = [name](std::string_view prefix, std::size_t digits_min) {
    return name.starts_with(prefix) && name.size() >= prefix.size() + digits_min &&
           name.find_first_not_of("0123456789abcdef", prefix.size()) == std::string_view::npos;
  };
  return is_numbered("docker", 1) || is_numbered("br-", 12) || is_numbered("podman", 1) ||
         is_numbered("cni-podman", 1);
}

class LayoutBuilder {
 public:
  LayoutBuilder(const NetworkView& network, const TunnelScope& scope) : scope_(scope) {
    for (const io::Interface& link : network.interfaces) links_[link.index] = link;
    out_.exit_exceptions = {kLinkLocalIpv4, kLinkLocalIpv6};
    for (const Prefix& range : scope.advertised) add_exception(range);
    for (const io::Route& route : network.routes) {
      if (route.index != scope.device && route.is_unicast()) add_route(route);
    }
    for (const io::InterfaceAddress& own : network.addresses) {
      if (own.index != scope.device && is_routable(Prefix::host(own.address))) add_address(own);
    }
    for (const io::Interface& link : network.interfaces) {
      if (is_container_bridge(link.name) && !out_.uplinks.contains(link.index))
        out_.container_bridges.insert(link.index);
    }
  }
  HostLayout take() { return std::move(out_); }

 private:
  void add_route(const io::Route& route) {
    const Prefix& range = route.target;
    const bool is_main = route.table == io::kMainTable;
    const bool is_tunnel = links_[route.index].tunnel;
    if (is_tunnel && scope_.overlay.contains(range)) return;  // another node of this network
    for (const Prefix& overlay : scope_.overlay)
      out_.contests_overlay |= covers(overlay, range) || (!is_main && covers(range, overlay));
    if (route.is_default()) return add_default_route(route);
    if (!is_routable(range)) return;
    if (route.gateway.is_unspecified() && is_public(range)) out_.public_lans.insert(range);
    if (is_tunnel || !route.dynamic) {
      if (is_main) static_routes_.emplace(route.index, range);
      is_main ? add_local(range, route.index) : add_exception(range);
    } else if (!is_public(range)) {
      out_.exit_exceptions.insert(range);  // an exit node would not forward it anyway
    } else if (!route.gateway.is_unspecified() && route.index != io::InterfaceIndex()) {
      out_.uplinks.insert(route.index);  // such routes can stand in for a default route
    }
  }

  void add_default_route(const io::Route& route) {
    if (route.index == io::InterfaceIndex()) {
      is_multipath_ = true;
    } else if (!links_[route.index].tunnel) {
      out_.uplinks.insert(route.index);
    } else if (route.table == io::kMainTable) {
      if (is_exit(route.target)) out_.uplinks.insert(route.index);
    } else if (!io::is_overlay_table(route.table)) {
      out_.has_full_tunnel = true;
    }
  }

  void add_address(const io::InterfaceAddress& own) {
    const io::Interface& link = links_[own.index];
    if ((own.dynamic || is_multipath_) && !link.tunnel && !link.loopback)
      out_.uplinks.insert(own.index);
    out_.addresses.insert(own.address);
    out_.local.emplace(Prefix::host(own.address), link.name);
    const Prefix subnet = Prefix::make(own.address, own.length);
    if (!link.up || !is_routable(subnet) || is_exit(subnet)) return;
    const bool is_assigned = !is_trusted(link, subnet);
    if (scope_.uses_exit && is_public(subnet) && (is_assigned || (link.tunnel && own.dynamic))) {
      if (is_assigned) out_.uplinks.insert(own.index);
      return;
    }
    if (!is_assigned || !scope_.pins_overlay) add_overlay_lan(link, own, subnet);
    if (is_assigned) {
      add_assigned(subnet, own.index);
    } else {
      add_local(subnet, own.index);
    }
    if (out_.uplinks.contains(own.index)) out_.uplink_subnets.insert(subnet);
  }

  bool is_trusted(const io::Interface& link, const Prefix& subnet) const {
    return link.tunnel || link.loopback || static_routes_.contains({link.index, subnet}) ||
           (is_container_bridge(link.name) && !out_.uplinks.contains(link.index));
  }

  // The IPv6 overlay is random, so only an attacker's LAN overlaps it.
  void add_overlay_lan(const io::Interface& link, const io::InterfaceAddress& own,
                       const Prefix& subnet) {
    if (!own.address.is_v4() || !link.running || link.loopback) return;
    if (link.tunnel && scope_.overlay.contains(subnet)) return;  // another node of this network
    for (const Prefix& overlay : scope_.overlay) {
      if (!covers(overlay, Prefix::host(own.address))) continue;
      out_.overlay_lans.emplace(covers(overlay, subnet) ? subnet : overlay, own);
      out_.contests_overlay = true;
    }
  }

  void add_assigned(const Prefix& subnet, io::InterfaceIndex index) {
    const auto is_contested = [&](const Prefix& range) { return intersects(range, subnet); };
    if (std::ranges::any_of(scope_.pinned, is_contested)) {
      out_.exit_exceptions.insert(subnet);  // applies only to what the pinned ranges leave
    } else {
      out_.assigned_subnets.insert(subnet);
      add_local(subnet, index);
    }
  }

  void add_local(const Prefix& range, io::InterfaceIndex index) {
    out_.local.emplace(range, links_[index].name);
    add_exception(range);
  }

  void add_exception(const Prefix& range) {
    if (is_covered(range, scope_.overlay) || scope_.subnets.contains(range)) return;
    out_.exit_exceptions.insert(range);
    if (is_covered(range, scope_.subnets)) out_.subnet_exceptions.insert(range);
  }

  const TunnelScope& scope_;
  std::map<io::InterfaceIndex, io::Interface> links_;
  std::set<std::pair<io::InterfaceIndex, Prefix>> static_routes_;
  bool is_multipath_ = false;  // any interface may be an uplink
  HostLayout out_;
};

}  // namespace

bool is_covered(const Prefix& range, const Ranges& by) {
  return std::ranges::any_of(by, [&](const Prefix& outer) { return covers(outer, range); });
}

HostLayout HostLayout::analyze(const NetworkView& network, const TunnelScope& scope) {
  return LayoutBuilder(network, scope).take();
}

}  // namespace ginnel::daemon

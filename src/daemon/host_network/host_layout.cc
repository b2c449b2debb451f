#include "daemon/host_network/host_layout.h"

#include "base/internet.h"
#include "io/underlay.h"

namespace ginnel::daemon {
namespace {

constexpr Prefix kLinkLocalIpv4{Address::v4(169, 254, 0, 0), io::kV4Offset + 16};
constexpr Prefix kLinkLocalIpv6{Address{{0xfe, 0x80}}, 10};

// The names that container runtimes, CNI plugins and VM managers generate: a prefix, and the least
// number of hexadecimal digits. Any other bridge may lead to a LAN.
constexpr std::pair<std::string_view, std::size_t> kGuestInterfaces[] = {
    {"docker", 1},  {"br-", 12},        {"docker_gwbridge", 0},
    {"podman", 1},  {"cni-podman", 1},  {"nerdctl", 1},
    {"cni", 1},     {"cbr", 1},         {"kube-bridge", 0},
    {"cali", 11},   {"cilium_host", 0}, {"lxc", 12},
    {"virbr", 1},   {"lxcbr", 1},       {"lxdbr", 1},
    {"incusbr", 1}, {"mpqemubr", 1},    {"vboxnet", 1}};

bool has_only_guests(const io::Interface& link, std::span<const io::Interface> all) {
  const auto matches_name = [&](const auto& pattern) {
    const auto& [prefix, digits_min] = pattern;
    return link.name.starts_with(prefix) && link.name.size() >= prefix.size() + digits_min &&
           link.name.find_first_not_of("0123456789abcdef", prefix.size()) == std::string::npos;
  };
  const auto leaves_host = [&](const io::Interface& port) {
    return port.master == link.index && port.kind != "veth" && port.kind != "tun" &&
           port.kind != "dummy";
  };
  return std::ranges::any_of(kGuestInterfaces, matches_name) &&
         std::ranges::none_of(all, leaves_host);
}

class LayoutBuilder {
 public:
  LayoutBuilder(const NetworkView& network, const TunnelScope& scope)
      : scope_(scope), interfaces_(network.interfaces) {
    for (const io::Interface& link : network.interfaces) links_[link.index] = link;
    out_.exit_exceptions = {kLinkLocalIpv4, kLinkLocalIpv6};
    for (const Prefix& range : scope.advertised) add_exception(range);
    for (const Prefix& range : scope.local) add_local(range, {});
    out_.trusted_ranges = scope.local;
    for (const io::Route& route : network.routes) {
      if (route.index != scope.device && route.is_unicast()) add_route(route);
    }
    // Addresses add to the uplinks, for example a LAN's delegated IPv6 prefix.
    const std::set<io::InterfaceIndex> gateways = out_.uplinks;
    for (const io::InterfaceAddress& own : network.addresses) {
      if (own.index == scope.device || !is_routable(Prefix::host(own.address))) continue;
      add_address(own);
      const io::Interface& link = links_[own.index];
      const bool is_lan = !gateways.contains(own.index) && !has_only_guests(link, interfaces_);
      const bool is_listed = io::matches_interface(scope.trusted_interfaces, link.name);
      if (link.up && !link.loopback && (is_lan || is_listed)) out_.downlinks.insert(own.index);
    }
    for (const io::Interface& link : network.interfaces) {
      out_.names[link.index] = link.name;
      if (is_trusted(link)) out_.trusted.insert(link.index);
      if (is_trusted(link) || link.tunnel || link.loopback) out_.internal.insert(link.index);
    }
    for (const auto uplink : out_.uplinks) out_.internal.erase(uplink);
    for (const Address& resolver : scope.resolvers)
      add_resolver(Prefix::host(resolver), network.routes);
    const auto is_local = [&](const auto& entry) {
      return is_covered(entry.first, scope.local) || is_covered(entry.first, scope.advertised);
    };
    std::erase_if(out_.pinned_lans, is_local);
    std::erase_if(out_.overridden, is_local);
  }
  HostLayout take() { return std::move(out_); }

 private:
  void add_route(const io::Route& route) {
    const Prefix& range = route.target;
    const bool is_main = route.table == io::kMainTable;
    const bool is_tunnel = links_[route.index].tunnel;
    if (is_tunnel && scope_.overlay.contains(range)) {  // another node of this network
      out_.contests_overlay |= is_main && !links_[route.index].lower_up;  // which has stopped
      return;
    }
    for (const Prefix& overlay : scope_.overlay)
      out_.contests_overlay |= covers(overlay, range) || (!is_main && covers(range, overlay));
    if (route.is_default()) return add_default_route(route);
    if (!is_routable(range)) return;
    if (route.gateway.is_unspecified() && is_public(range)) out_.public_lans.insert(range);
    const bool is_trusted_route = is_tunnel || !route.dynamic;
    if (!is_trusted_route && !route.gateway.is_unspecified() && enters_tunnel(range))
      out_.overridden.emplace(range, links_[route.index].name);
    if (is_trusted_route) {
      if (is_main) static_routes_.emplace(route.index, range);
      if (is_main) {
        add_local(range, route.index);
      } else {
        add_exception(range);
      }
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
    out_.internal.insert(own.index);
    out_.local.emplace(Prefix::host(own.address), link.name);
    const Prefix subnet = Prefix::make(own.address, own.length);
    if (!link.up || !is_routable(subnet) || is_exit(subnet)) return;
    const bool is_assigned = !is_trusted(link, subnet);
    if (scope_.uses_exit && is_public(subnet) && (is_assigned || (link.tunnel && own.dynamic))) {
      if (is_assigned) out_.uplinks.insert(own.index);
      if (subnet != Prefix::host(own.address) && enters_tunnel(subnet))
        out_.overridden.emplace(subnet, link.name);
      return;
    }
    if (!is_assigned || !scope_.pins_overlay) add_overlay_lan(link, own, subnet);
    if (is_trusted(link)) out_.trusted_ranges.insert(subnet);
    if (is_assigned && !is_covered(subnet, scope_.local)) {
      add_assigned(subnet, own.index);
    } else {
      add_local(subnet, own.index);
    }
    if (out_.uplinks.contains(own.index)) out_.uplink_subnets.insert(subnet);
  }

  bool enters_tunnel(const Prefix& range) const {
    if (is_covered(range, scope_.subnets)) return true;
    return scope_.uses_exit && is_public(range) && (range.address.is_v4() || !scope_.native_ipv6);
  }

  bool is_trusted(const io::Interface& link) const {
    if (link.loopback || link.index == scope_.device) return false;
    return io::matches_interface(scope_.trusted_interfaces, link.name) ||
           (!out_.uplinks.contains(link.index) && has_only_guests(link, interfaces_));
  }

  bool is_trusted(const io::Interface& link, const Prefix& subnet) const {
    return link.tunnel || link.loopback || static_routes_.contains({link.index, subnet}) ||
           is_trusted(link);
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

  // A carrier that takes its leases from the overlay's range often has its DNS servers there too.
  void add_resolver(const Prefix& resolver, std::span<const io::Route> routes) {
    const auto has_resolver = [&](const auto& lan) { return covers(lan.first, resolver); };
    if (!is_covered(resolver, scope_.overlay) ||
        std::ranges::any_of(out_.overlay_lans, has_resolver))
      return;
    for (const io::Route& route : routes) {
      if (route.table != io::kMainTable || route.target != kAllIpv4 || !resolver.address.is_v4())
        continue;
      for (const auto& [lan, own] : out_.overlay_lans) {
        if (own.index != route.index) continue;
        out_.overlay_gateways.emplace(resolver, route.gateway);
        out_.overlay_lans.emplace(resolver, own);
        return;
      }
    }
  }

  void add_assigned(const Prefix& subnet, io::InterfaceIndex index) {
    const auto is_contested = [&](const Prefix& range) { return intersects(range, subnet); };
    if (std::ranges::any_of(scope_.pinned, is_contested)) {
      out_.exit_exceptions.insert(subnet);  // applies only to what the pinned ranges leave
      for (const Prefix& range : scope_.pinned) {
        if (is_contested(range) && scope_.subnets.contains(range))
          out_.pinned_lans.emplace(covers(range, subnet) ? subnet : range, links_[index].name);
      }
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
  std::span<const io::Interface> interfaces_;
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

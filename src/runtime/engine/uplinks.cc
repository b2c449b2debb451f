#include "runtime/engine/uplinks.h"

#include <algorithm>

#include "io/network_reader.h"

namespace ginnel::runtime {
namespace {

// strongSwan routes IPsec traffic through the physical interface, in this table.
constexpr std::uint32_t kIpsecTable = 220;

// Returns a destination for route lookups. Labs and bogon filters have routes for the documentation
// ranges, so the last resort is an anycast address of AS112 (RFC 7535). Nothing is sent there.
Address default_route_probe(const PrefixSet& specific, bool is_v4) {
  const Address documentation = is_v4 ? kDefaultRouteProbe : *Address::parse("2001:db8:ffff::1");
  if (!specific.contains(documentation)) return documentation;
  return *Address::parse(is_v4 ? "192.31.196.1" : "2001:4:112::1");
}

// Adds the uplinks of one address family.
class UplinkFinder {
 public:
  UplinkFinder(io::NetworkReader& reader, const HostNetwork& network, const UplinkOptions& options,
               const Address& probe)
      : reader_(reader), network_(network), options_(options), probe_(probe) {
    std::ranges::copy_if(
        network.routes, std::back_inserter(defaults_), [&](const io::Route& route) {
          return route.is_default() && route.is_unicast() && !io::is_overlay_table(route.table) &&
                 route.target.address.is_v4() == probe.is_v4();
        });
  }
  // Returns null unless another VPN has a default route.
  const io::Interface* find_vpn();
  void add_to(HostUplinks& out, const io::Interface* vpn);

 private:
  struct Found {
    const io::Interface* link = nullptr;
    std::vector<std::pair<Address, io::Egress>> sources;  // the kernel's choice first
  };

  std::optional<io::Route> look_up(const io::Egress& egress) {
    return reader_.look_up({probe_, egress.source, egress.interface, options_.mark});
  }
  std::optional<io::Route> route_through(const io::Egress& egress);
  Found examine(const io::Interface& link);
  std::vector<Found> find_all(io::InterfaceIndex preferred);
  std::uint32_t metric_of(io::InterfaceIndex index) const;
  bool is_vpn(const io::Interface& link) const;
  bool is_default_blocked() const;

  io::NetworkReader& reader_;
  const HostNetwork& network_;
  const UplinkOptions& options_;
  Address probe_;
  std::vector<io::Route> defaults_;
};

// Without a matching route, IPv4 assumes that the destination is on-link.
std::optional<io::Route> UplinkFinder::route_through(const io::Egress& egress) {
  const auto route = look_up(egress);
  if (!route || route->index != egress.interface) return std::nullopt;
  const bool exists = !route->gateway.is_unspecified() ||
                      std::ranges::any_of(defaults_, [&](const io::Route& listed) {
                        return listed.index == route->index && listed.gateway.is_unspecified();
                      });
  return exists ? route : std::nullopt;
}

UplinkFinder::Found UplinkFinder::examine(const io::Interface& link) {
  Found out{&link, {}};
  for (const io::InterfaceAddress& entry : network_.addresses) {
    const Address& address = entry.address;
    if (entry.index != link.index || address.is_v4() != probe_.is_v4()) continue;
    if (!entry.usable || address.is_link_local() || address.is_loopback()) continue;
    io::Egress egress{address, link.index};
    const auto unsourced = route_through({{}, link.index});
    const bool is_first = unsourced && unsourced->source == address;
    if (!route_through(egress)) {
      if (!unsourced) continue;
      // IPv6 honors the interface over a better route only if the kernel chooses the source.
      egress = {{}, link.index};
    }
    out.sources.emplace(is_first ? out.sources.begin() : out.sources.end(), address, egress);
  }
  return out;
}

// Interface 0 stands for the next hops of a multipath route.
std::uint32_t UplinkFinder::metric_of(io::InterfaceIndex index) const {
  std::uint32_t out = UINT32_MAX;
  for (const io::Route& route : defaults_) {
    if (route.index == index && route.table == io::kMainTable) out = std::min(out, route.metric);
  }
  return out == UINT32_MAX && index != io::InterfaceIndex() ? metric_of({}) : out;
}

std::vector<UplinkFinder::Found> UplinkFinder::find_all(io::InterfaceIndex preferred) {
  std::vector<Found> out;
  for (const io::Interface& link : network_.interfaces) {
    if (!link.up || (link.tunnel && link.index != preferred)) continue;
    if (Found found = examine(link); !found.sources.empty()) out.push_back(std::move(found));
  }
  std::ranges::stable_sort(out, {}, [&](const Found& found) {
    return std::pair(found.link->index != preferred, metric_of(found.link->index));
  });
  return out;
}

// PPP carries both DSL and VPNs. Only a VPN needs a route to its server on another interface.
bool UplinkFinder::is_vpn(const io::Interface& link) const {
  return link.tunnel ||
         (link.point_to_point && std::ranges::any_of(network_.routes, [&](const io::Route& route) {
            return route.index != link.index && route.target.is_host() &&
                   !route.gateway.is_unspecified() && !route.target.address.is_private();
          }));
}

// A split default route, or one in another table, may apply to destinations other than the probe.
const io::Interface* UplinkFinder::find_vpn() {
  const io::InterfaceIndex preferred = look_up({}).value_or(io::Route{}).index;
  for (const io::Interface& link : network_.interfaces) {
    if (link.index == preferred && is_vpn(link)) return &link;
    for (const io::Route& route : defaults_) {
      if (route.index != link.index) continue;
      const bool is_split = route.target.length > (probe_.is_v4() ? io::kV4Offset : 0);
      if (route.table == kIpsecTable) return &link;
      if ((is_split || route.table != io::kMainTable) && is_vpn(link)) return &link;
    }
  }
  return nullptr;
}

// Another VPN's kill switch leaves an unreachable or blackhole default route.
bool UplinkFinder::is_default_blocked() const {
  return std::ranges::any_of(network_.routes, [&](const io::Route& route) {
    return route.is_default() && !route.is_unicast() && !io::is_overlay_table(route.table) &&
           route.target.address.is_v4() == probe_.is_v4();
  });
}

void UplinkFinder::add_to(HostUplinks& out, const io::Interface* vpn) {
  const io::InterfaceIndex best = look_up({}).value_or(io::Route{}).index;
  const auto preferred = std::ranges::find(network_.interfaces, best, &io::Interface::index);
  const bool has_default = preferred != network_.interfaces.end();
  std::vector<Found> found = find_all(best);
  if (!has_default) {
    if (vpn || is_default_blocked()) return;
    // Only an uplink that the host itself selects by source address remains.
    std::erase_if(found, [&](const Found& at) {
      return look_up({at.sources.front().first}).value_or(io::Route{}).index != at.link->index;
    });
    if (found.empty() && options_.settings.exclude.empty()) return;
  }
  // The kernel's choice needs no rule, unless it varies with the destination or may become an
  // excluded interface before we learn of the change.
  const bool may_vary = metric_of({}) != UINT32_MAX || !options_.settings.exclude.empty();
  const bool overrides_kernel =
      !has_default || is_excluded(options_.settings, preferred->name) || (!vpn && may_vary);
  std::optional<io::Egress> first;
  std::vector<Address> excluded;
  for (const auto& [link, sources] : found) {
    if (is_excluded(options_.settings, link->name)) {
      out.unused[link->name] = "excluded by uplinks.exclude";
      for (const auto& source : sources) excluded.push_back(source.first);
      continue;
    }
    // With a single uplink, the node leaves every choice to the kernel.
    const bool is_second = !out.usable.empty() && out.usable.front().name != link->name;
    if (vpn && (link->index != best || is_second)) {
      if (link != vpn)
        out.unused[link->name] =
            "would bypass the VPN on " + vpn->name + "; see uplinks.bypass_vpn";
      continue;
    }
    auto uplink = std::ranges::find(out.usable, link->name, &path::Uplink::name);
    if (uplink == out.usable.end()) uplink = out.usable.insert(uplink, {link->name, {}});
    uplink->is_metered = io::matches_interface(options_.settings.metered, link->name);
    for (const auto& [address, egress] : sources) {
      uplink->addresses.push_back(address);
      if (overrides_kernel || link->index != best) out.rules.by_source[address] = egress;
      if (!first) first = egress;
    }
  }
  if (overrides_kernel) excluded.push_back(probe_.is_v4() ? Address::v4(0) : Address{});
  for (const Address& source : excluded)
    out.rules.by_source[source] = overrides_kernel ? first : io::Egress{};
}

}  // namespace

bool is_excluded(const config::Config::Uplinks& settings, std::string_view interface) {
  return io::matches_interface(settings.exclude, interface);
}

Result<HostUplinks, Error> find_uplinks(const HostNetwork& network, const UplinkOptions& options) {
  HostUplinks out;
  if (!options.bound.is_unspecified()) return out;  // node.listen has made the choice
  const auto reader = io::NetworkReader::open();
  if (!reader) return Fail(reader.error());
  if (!(*reader)->can_select_uplinks()) return out;
  out.rules.exempt = specific_routes(network);
  UplinkFinder v4(**reader, network, options, default_route_probe(out.rules.exempt, true));
  UplinkFinder v6(**reader, network, options, default_route_probe(out.rules.exempt, false));
  // Failing over to the other address family would bypass a VPN too.
  const io::Interface* vpn = v4.find_vpn();
  if (!vpn) vpn = v6.find_vpn();
  if (options.settings.bypass_vpn) vpn = nullptr;
  v4.add_to(out, vpn);
  if (!options.bound.is_v4()) v6.add_to(out, vpn);
  for (const path::Uplink& uplink : out.usable) out.unused.erase(uplink.name);
  return out;
}

}  // namespace ginnel::runtime

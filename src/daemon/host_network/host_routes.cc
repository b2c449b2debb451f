#include "daemon/host_network/host_routes.h"

#include "base/internet.h"
#include "base/route_rule.h"
#include "io/linux/tun.h"

namespace ginnel::daemon {
namespace {

// Step 1 precedes the rules of Tailscale, which start at 5210.
constexpr std::uint32_t kEarlyPriority = 5200;
// A rule without a priority, such as wg-quick's, is inserted just before the first rule. We stay
// ahead of such rules, so that the start order does not matter. Lower values are deliberate.
constexpr std::uint32_t kEarlyPriorityMin = 5001;
// Steps 2 and 3 stand in for the main table (32766), so other programs' rules come first.
constexpr std::uint32_t kLatePriority = 31'000;
constexpr std::uint32_t kSteps = 3;
// Ranks the kill switch's routes behind those that disappear with the device.
constexpr std::uint32_t kKillSwitchMetric = 65'535;

template <class T>
std::vector<T> set_minus(const std::set<T>& all, const std::set<T>& excluded) {
  std::vector<T> out;
  std::ranges::set_difference(all, excluded, std::back_inserter(out));
  return out;
}

std::vector<io::Route> routes_of_all_nodes() {
  const auto netlink = io::Netlink::open();
  if (!netlink) return {};
  auto out = (*netlink)->routes().value_or(std::vector<io::Route>());
  std::erase_if(out, [](const io::Route& route) { return !io::is_overlay_table(route.table); });
  return out;
}

// The first tables of the other nodes whose devices have no carrier.
std::set<std::uint32_t> stopped_nodes(io::Netlink& netlink, std::span<const io::RoutingRule> rules,
                                      std::uint32_t own) {
  std::set<std::uint32_t> out;
  const auto is_other = [&](const auto& rule) { return rule.owner != 0 && rule.owner != own; };
  if (std::ranges::none_of(rules, is_other)) return out;
  const auto links = netlink.interfaces().value_or(std::vector<io::Interface>());
  for (const io::Route& route : routes_of_all_nodes()) {
    const auto link = std::ranges::find(links, route.index, &io::Interface::index);
    if (route.table != own && link != links.end() && link->kind == "tun" && !link->lower_up)
      out.insert(route.table);
  }
  return out;
}

}  // namespace

void HostRoutes::plan(const TunnelScope& scope, const HostLayout& host, Options options) {
  device_ = scope.device;
  host_addresses_ = host.addresses;
  overrides_full_tunnel_ = host.has_full_tunnel;
  routes_.clear();
  // Policy rules slow down every route lookup, so a host that needs none gets none.
  if (scope.subnets.empty() && !scope.uses_exit && !host.contests_overlay) return;
  const auto add = [&](std::uint32_t table, const Ranges& ranges, io::RouteType type) {
    for (const Prefix& range : ranges) {
      if (options.has_ipv6 || range.address.is_v4()) routes_.insert({table, range, type});
    }
  };
  add(table_, scope.overlay, io::RouteType::kUnicast);
  // A throw route would not do: in the main table, the overlay wins over a wider LAN.
  for (const auto& [range, own] : host.overlay_lans) {
    if (is_covered(range, scope.members)) continue;
    routes_.erase({table_, range, io::RouteType::kUnicast});
    const Address gateway =
        host.overlay_gateways.contains(range) ? host.overlay_gateways.at(range) : Address();
    routes_.insert({table_, range, io::RouteType::kUnicast, own.index, own.address, gateway});
  }
  add(table_, scope.members, io::RouteType::kUnicast);
  add(table_, scope.subnets, io::RouteType::kUnicast);
  add(table_, host.subnet_exceptions, io::RouteType::kThrow);
  if (!scope.uses_exit) return;
  add(table_ + 1, {kAllIpv4}, io::RouteType::kUnicast);
  if (!scope.native_ipv6) add(table_ + 1, {kAllIpv6}, io::RouteType::kUnicast);
  add(table_ + 1, host.exit_exceptions, io::RouteType::kThrow);
  // This would not stop IPv6, which retries a failed lookup with a source address (step 2).
  if (options.kill_switch) add(table_ + 1, {kAllIpv4}, io::RouteType::kUnreachable);
}

void HostRoutes::plan_block(const HostLayout& host, Block block) {
  constexpr Prefix kUniqueLocalIpv6{Address{{0xfc}}, 7};
  block_ = block;
  routes_.clear();
  if (block == Block::kNothing) return;
  routes_ = {{table_, kAllIpv4, io::RouteType::kUnreachable},
             {table_, kAllIpv6, io::RouteType::kUnreachable},
             {table_, kUniqueLocalIpv6, io::RouteType::kThrow}};
  for (const Prefix& range : kNonPublicIpv4) routes_.insert({table_, range, io::RouteType::kThrow});
  for (const Prefix& range : host.exit_exceptions)
    routes_.insert({table_, range, io::RouteType::kThrow});
  // IPv6 retries a failed lookup with a source address, so it cannot tell replies from the rest.
  host_addresses_ = host.addresses;
  std::erase_if(host_addresses_, [](const Address& own) { return !own.is_v4(); });
  if (block == Block::kNewIpv4 || !io::has_ipv6("lo"))
    std::erase_if(routes_, [](const Entry& entry) { return !entry.target.address.is_v4(); });
}

std::optional<std::uint32_t> HostRoutes::blocking_table() const {
  for (const io::Route& route : blocking_routes())
    if (owns(route.table)) return route.table;
  return std::nullopt;
}

std::vector<io::Route> HostRoutes::blocking_routes() {
  std::vector<io::Route> out = routes_of_all_nodes();
  std::erase_if(out,
                [](const io::Route& route) { return route.type != io::RouteType::kUnreachable; });
  return out;
}

bool HostRoutes::has_default_route() const {
  return std::ranges::any_of(routes_of_all_nodes(), [&](const io::Route& route) {
    return owns(route.table) && is_exit(route.target);
  });
}

void HostRoutes::remove_others(io::InterfaceIndex device) const {
  std::set<std::uint32_t> tables;
  for (const io::Route& route : routes_of_all_nodes()) {
    if (route.index == device && !owns(route.table)) tables.insert(route.table / 2 * 2);
  }
  for (const std::uint32_t table : tables) (void)HostRoutes(table).apply();
}

io::Route HostRoutes::to_route(const Entry& entry) const {
  return {
      .target = entry.target,
      .index = entry.source.is_unspecified() ? device_ : entry.lan,
      .gateway = entry.gateway,
      .source = entry.source,
      .metric = entry.type == io::RouteType::kUnreachable ? kKillSwitchMetric : 0,
      .table = entry.table,
      .type = entry.type,
      // systemd-networkd deletes unknown routes without a device, unless they are the kernel's.
      .protocol = entry.type == io::RouteType::kUnicast ? io::kGinnelProtocol : io::kKernelProtocol,
      .initial_cwnd = entry.source.is_unspecified() ? io::kTunInitialCwnd : 0};
}

// Two full tunnels would each carry the other's encrypted packets, in a loop. In that case, all
// steps come first and our own packets use the main table.
std::set<io::RoutingRule> HostRoutes::desired_rules(std::uint32_t first_priority) const {
  using Mark = io::RoutingRule::Mark;
  const std::uint32_t bypass = overrides_full_tunnel_ ? first_priority + 1 : kLatePriority;
  // Unlike a reply, a new connection has no source address yet.
  if (block_ == Block::kNewIpv4) {
    return {{bypass, true, io::kMainTable, Mark::kUnderlay, {}, table_},
            {bypass + 1, true, table_, Mark::kAny, kAllIpv4.address, table_}};
  }
  std::set<io::RoutingRule> out;
  for (const Entry& entry : routes_) {
    if (entry.type == io::RouteType::kThrow) continue;
    const bool v4 = entry.target.address.is_v4();
    const std::uint32_t priority = is_exit(entry.target) ? bypass + 1 : first_priority;
    out.insert({priority, v4, entry.table, Mark::kNotUnderlay, {}, table_});
    if (!is_exit(entry.target)) continue;
    if (overrides_full_tunnel_)
      out.insert({bypass, v4, io::kMainTable, Mark::kUnderlay, {}, table_});
    for (const Address& address : host_addresses_) {
      if (address.is_v4() == v4)
        out.insert({bypass, v4, io::kMainTable, Mark::kAny, address, table_});
    }
  }
  return out;
}

Result<void, Error> HostRoutes::apply() {
  drift_.clear();
  if (is_clean_ && routes_.empty()) return {};
  is_clean_ = false;
  const auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  const auto stale_blocks = apply_routes(**netlink);
  if (!stale_blocks) return Fail(stale_blocks.error());
  if (auto done = apply_rules(**netlink); !done) return done;
  for (const io::Route& route : *stale_blocks) (void)(*netlink)->remove_route(route);
  is_clean_ = routes_.empty();
  return {};
}

// Returns the unreachable routes to remove, which must block until the new rules are in place.
Result<std::vector<io::Route>, Error> HostRoutes::apply_routes(io::Netlink& netlink) {
  const auto all = netlink.routes();
  if (!all) return Fail(all.error());
  std::set<Entry> installed;
  std::vector<io::Route> stale_blocks;
  for (const io::Route& route : *all) {
    if (!owns(route.table)) continue;
    const auto lan = route.source.is_unspecified() ? io::InterfaceIndex() : route.index;
    const Entry entry{route.table, route.target, route.type, lan, route.source, route.gateway};
    installed.insert(entry);
    if (routes_.contains(entry)) continue;
    if (route.type == io::RouteType::kUnreachable) {
      stale_blocks.push_back(route);
    } else {
      (void)netlink.remove_route(route);
    }
  }
  for (const Entry& entry : set_minus(routes_, installed)) {
    if (applied_routes_.contains(entry)) drift_ = "route " + entry.target.text() + " was removed";
    if (auto done = netlink.add_route(to_route(entry)); !done) return Fail(done.error());
  }
  applied_routes_ = routes_;
  return stale_blocks;
}

// Adds rules in step order and before removing old ones, so that no packet is misrouted in between.
Result<void, Error> HostRoutes::apply_rules(io::Netlink& netlink) {
  const auto all = netlink.rules();
  if (!all) return Fail(all.error());
  std::set<io::RoutingRule> installed;
  std::uint32_t first_priority = kEarlyPriority;
  // A stopped node of the same network must not take the overlay from this one.
  const std::set<std::uint32_t> stopped = stopped_nodes(netlink, *all, table_);
  for (const io::RoutingRule& rule : *all) {
    if (rule.owner == table_) installed.insert(rule);
    const bool must_precede = rule.owner == 0 || stopped.contains(rule.owner);
    if (must_precede && rule.priority >= kEarlyPriorityMin)
      first_priority = std::min(first_priority, rule.priority - kSteps);
  }
  const auto desired = desired_rules(first_priority);
  for (const io::RoutingRule& rule : set_minus(desired, installed)) {
    if (applied_rules_.contains(rule))
      drift_ = "routing rule " + std::to_string(rule.priority) + " was removed";
    if (auto done = netlink.add_rule(rule); !done) return done;
  }
  for (const io::RoutingRule& rule : set_minus(installed, desired)) {
    if (auto done = netlink.remove_rule(rule); !done) return done;
  }
  applied_rules_ = desired;
  return {};
}

}  // namespace ginnel::daemon

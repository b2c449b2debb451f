#include "daemon/host_network/host_routes.h"

#include "base/route_rule.h"
#include "io/underlay.h"

namespace ginnel::runtime {
namespace {

// Our rules come after those of other programs, and before the kernel's rule 32766 for the main
// table.
constexpr std::uint32_t kPriorityBase = 27'000;
// Each step has one priority for each device, since a host may be in several networks.
constexpr std::uint32_t kPrioritiesOfStep = 1000;

template <class T>
std::vector<T> without(const std::set<T>& all, const std::set<T>& these) {
  std::vector<T> out;
  std::ranges::set_difference(all, these, std::back_inserter(out));
  return out;
}

}  // namespace

std::uint32_t HostRoutes::table() const { return io::kFirstOverlayTable + device_.value(); }

std::uint32_t HostRoutes::priority(std::uint32_t step) const {
  return kPriorityBase + step * kPrioritiesOfStep + device_.value() % kPrioritiesOfStep;
}

std::set<io::RoutingRule> HostRoutes::wanted_rules() const {
  std::set<io::RoutingRule> out;
  for (const Prefix& range : wanted_.ranges) {
    const bool v4 = range.address.is_v4();
    out.insert({.priority = priority(1), .is_v4 = v4, .longer_than = io::kDefaultBitsMax});
    out.insert({.priority = priority(2),
                .is_v4 = v4,
                .table = table(),
                .longer_than = 0,
                .unless_mark = io::kUnderlayMark});
    if (!is_exit(range)) continue;
    for (const Address& address : wanted_.outside) {
      if (address.is_v4() == v4)
        out.insert({.priority = priority(3), .is_v4 = v4, .from = address});
    }
    if (wanted_.dns_is_outside)
      out.insert({.priority = priority(3), .is_v4 = v4, .to_port = kDnsPort});
    out.insert(
        {.priority = priority(4), .is_v4 = v4, .table = table(), .unless_mark = io::kUnderlayMark});
  }
  return out;
}

std::set<io::RoutingRule> HostRoutes::present_rules(io::Netlink& netlink) const {
  std::set<io::RoutingRule> out;
  for (const io::RoutingRule& rule : netlink.rules().value_or(std::vector<io::RoutingRule>())) {
    if (rule.priority % kPrioritiesOfStep == priority(1) % kPrioritiesOfStep) out.insert(rule);
  }
  return out;
}

std::set<Prefix> HostRoutes::present_ranges(io::Netlink& netlink) const {
  std::set<Prefix> out;
  for (const io::Route& route : netlink.routes().value_or(std::vector<io::Route>())) {
    if (route.table == table()) out.insert(route.target);
  }
  return out;
}

Result<void, Error> HostRoutes::set(Wanted wanted) {
  if (is_set_ && wanted == wanted_) return {};
  wanted_ = std::move(wanted);
  return put_back();
}

// Rules are added in the order of the steps, and before their routes. So no packet takes a wrong
// way meanwhile.
Result<void, Error> HostRoutes::put_back() {
  is_set_ = false;
  const auto opened = io::Netlink::open();
  if (!opened) return Fail(opened.error());
  io::Netlink& netlink = **opened;
  const auto route = [&](const Prefix& to) {
    return io::Route{.target = to, .index = device_, .table = table()};
  };
  const auto ranges = present_ranges(netlink);
  const auto rules = present_rules(netlink);
  for (const Prefix& range : without(ranges, wanted_.ranges))
    (void)netlink.remove_route(route(range));
  for (const auto& rule : without(rules, wanted_rules())) (void)netlink.remove_rule(rule);
  for (const auto& rule : without(wanted_rules(), rules)) {
    if (auto done = netlink.add_rule(rule); !done) return done;
  }
  for (const Prefix& range : without(wanted_.ranges, ranges)) {
    if (auto done = netlink.add_route(route(range)); !done) return done;
  }
  is_set_ = true;
  return {};
}

std::string HostRoutes::loss() const {
  if (wanted_.ranges.empty() || !is_set_) return "";
  const auto netlink = io::Netlink::open();
  if (!netlink) return "";
  const auto ranges = without(wanted_.ranges, present_ranges(**netlink));
  if (!ranges.empty()) return "the route " + ranges.front().text() + " is gone";
  const auto rules = without(wanted_rules(), present_rules(**netlink));
  return rules.empty() ? ""
                       : "the routing rule " + std::to_string(rules.front().priority) + " is gone";
}

}  // namespace ginnel::runtime

#include "daemon/route_coverage.h"

#include <spdlog/spdlog.h>

#include "daemon/route_manager.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {
namespace {

// The time that a starting node gets to learn the policy and the routers.
constexpr Nanoseconds kRouteSettleTime = 10s;
// State key for `had_assigned_exit_`.
constexpr std::string_view kHadExitState = "had-exit";

bool needs_router(const runtime::Engine& engine, const Prefix& range) {
  const auto is_own = [&](const AdvertisedRoute& own) {
    return RouteScope{own.range}.contains(range) || RouteScope{range}.contains(own.range);
  };
  return std::ranges::none_of(engine.config().routes.advertise, is_own) &&
         !engine.node().routes().find_conflict(range);
}

std::vector<Error> unserved_assignments(const runtime::Engine& engine, bool has_tun) {
  const node::Node& node = engine.node();
  std::map<Prefix, bool> is_advertised, is_online;
  for (const AcceptRule& rule : accept_rules(engine)) {
    if (!rule.range || std::ranges::count(engine.config().routes.accept, rule) > 0) continue;
    bool is_matched = false;
    for (const node::RouteEntry& entry : node.routes().entries()) {
      if (!rule.applies_to(entry.range)) continue;
      if (node.routes().selects(rule, entry.router)) is_matched = true;
      if (entry.is_accepted)
        is_online[entry.range] |= !is_router_down(node, lookup_peer(node, entry.router));
    }
    if (rule.is_for_exit() && has_tun) continue;  // RouteManager reports a missing exit node
    if (rule.applies_to(*rule.range)) is_advertised[*rule.range] |= is_matched;
  }
  std::vector<Error> out;
  const auto report = [&](const std::map<Prefix, bool>& ranges, const char* reason) {
    for (const auto& [range, is_served] : ranges) {
      if (is_served || !needs_router(engine, range)) continue;
      out.push_back({Errc::kUnreachable, "the policy assigns " + range.text() + ", but " + reason,
                     "compare `ginnel route ls` with `ginnel policy show`, and check the routers"});
    }
  };
  report(is_advertised, "none of its routers advertises it");
  report(is_online, "all of its routers are offline");
  return out;
}

}  // namespace

void RouteCoverage::check(const runtime::Engine& engine, Nanoseconds uptime, bool has_tun) {
  const config::Config::Routes& routes = engine.config().routes;
  const bool has_exit = uses_exit(engine);
  const store::StateStore& state = engine.startup_state().store;
  if (!had_assigned_exit_.has_value()) {
    const auto saved = state.get(kHadExitState);
    had_assigned_exit_ = saved && *saved && as_string_view(**saved) == "yes";
  }
  const bool expects_exit = (*had_assigned_exit_ || has_exit) && routes.kill_switch &&
                            std::ranges::none_of(routes.accept, &AcceptRule::is_for_exit);
  if (expects_exit != *had_assigned_exit_) {
    had_assigned_exit_ = expects_exit;
    const std::string value = expects_exit ? "yes" : "no";
    (void)state.put(kHadExitState, bytes_of(value));  // best effort
  }
  std::vector<Error> found;
  if (uptime >= kRouteSettleTime) found = unserved_assignments(engine, has_tun);
  if (expects_exit && !has_exit) {
    found.push_back({Errc::kUnreachable,
                     "routes.kill_switch is set, but no exit node is selected, so internet "
                     "traffic leaves directly",
                     "assign an exit node in the policy, accept one with `ginnel route accept "
                     "0.0.0.0/0`, or turn routes.kill_switch off"});
  }
  for (const Error& problem : found) {
    if (std::ranges::count(problems_, problem.text, &Error::text) == 0)
      spdlog::warn("{} [{}]", problem.text, code_name(problem.code));
  }
  problems_ = std::move(found);
}

}  // namespace ginnel::daemon

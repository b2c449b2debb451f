#include "daemon/route_coverage.h"

#include <spdlog/spdlog.h>

#include "daemon/route_manager.h"
#include "runtime/status/documents.h"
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

// Accepting a revoked router's successor is the operator's decision: the rule has the router's Id
// so that a reassigned name cannot capture the traffic.
Error unadvertised_error(const runtime::Engine& engine, const AcceptRule& rule) {
  const std::string range = RouteScope{rule.range}.text();
  if (std::ranges::count(engine.config().routes.accept, rule) == 0) {
    return {Errc::kUnreachable,
            "the policy assigns " + range + ", but none of its routers advertises it",
            "compare `ginnel route ls` with `ginnel policy show`, and check the routers"};
  }
  const std::string name = revoked_name(engine.node(), rule.via);
  return {Errc::kUnreachable,
          "this node accepts " + range + ", but " +
              (name.empty() ? "none of its routers advertises it"
                            : "its router " + name + " was revoked"),
          "ginnel route accept " + range + " --via " + (name.empty() ? "ROUTER" : name) +
              ", or ginnel route rm " + range};
}

std::vector<Error> unserved_routes(const runtime::Engine& engine) {
  const node::Node& node = engine.node();
  std::map<Prefix, bool> is_online;
  for (const node::RouteEntry& entry : node.routes().entries()) {
    if (entry.is_accepted && needs_router(engine, entry.range))
      is_online[entry.range] |= !is_router_down(node, lookup_peer(node, entry.router));
  }
  // A range is served if the router of any of its rules advertises it.
  const std::vector<AcceptRule> rules = accept_rules(engine);
  std::set<std::optional<Prefix>> done;
  for (const AcceptRule& rule : rules) {
    if (is_advertised(node, rule)) done.insert(rule.range);
  }
  std::vector<Error> out;
  for (const AcceptRule& rule : rules) {
    // A rule for any subnet promises no particular route.
    const bool is_needed = rule.range
                               ? rule.applies_to(*rule.range) && needs_router(engine, *rule.range)
                               : !revoked_name(node, rule.via).empty();
    if (is_needed && done.insert(rule.range).second)
      out.push_back(unadvertised_error(engine, rule));
  }
  for (const auto& [range, is_served] : is_online) {
    if (is_served) continue;
    out.push_back({Errc::kUnreachable,
                   range.text() + " is unreachable, because all of its routers are offline",
                   "check the routers that `ginnel route ls` lists"});
  }
  return out;
}

}  // namespace

void RouteCoverage::check(const runtime::Engine& engine, Nanoseconds uptime) {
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
  if (uptime >= kRouteSettleTime) found = unserved_routes(engine);
  if (expects_exit && !has_exit) {
    found.push_back({Errc::kUnreachable,
                     "routes.kill_switch is set, but no exit node is selected, so internet "
                     "traffic leaves directly",
                     "assign an exit node in the policy, accept one with `ginnel route accept "
                     "0.0.0.0/0`, or turn routes.kill_switch off"});
  }
  for (const Error& problem : found) {
    if (std::ranges::count(problems_, problem.text, &Error::text) == 0)
      spdlog::warn("{} [{}]", problem.text, kNoRouterCode);
  }
  problems_ = std::move(found);
}

}  // namespace ginnel::daemon

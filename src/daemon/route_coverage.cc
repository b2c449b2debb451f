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

bool advertises(const runtime::Engine& engine, const Prefix& range) {
  const auto overlaps = [&](const AdvertisedRoute& own) {
    return RouteScope{own.range}.overlaps(range);
  };
  return std::ranges::any_of(engine.config().routes.advertise, overlaps);
}

// A hub watches every assignment, so that an outage is reported even while no user is online.
std::vector<AcceptRule> watched_assignments(const runtime::Engine& engine) {
  std::vector<AcceptRule> out;
  if (!engine.node().is_hub()) {
    out = accept_rules(engine);
    for (const AcceptRule& own : engine.config().routes.accept) std::erase(out, own);
    std::erase_if(out, [](const AcceptRule& rule) { return !rule.applies_to(*rule.range); });
    return out;
  }
  const records::Policy& policy = engine.node().access().network().policy();
  for (const acl::RouteAssignment& route : policy.routes) {
    for (const Prefix& range : route.ranges) {
      for (const auto& router : policy.expand(route.via)) out.push_back({range, router.text});
    }
  }
  return out;
}

// The ranges that none of their routers advertises. A rule for any subnet promises no route.
Ranges unadvertised_ranges(const runtime::Engine& engine, const std::vector<AcceptRule>& rules) {
  Ranges out;
  for (const AcceptRule& rule : rules) {
    if (!rule.range || advertises(engine, *rule.range)) continue;
    if (!engine.node().routes().find_conflict(*rule.range)) out.insert(*rule.range);
  }
  for (const AcceptRule& rule : rules) {
    if (rule.range && is_advertised(engine.node(), rule)) out.erase(*rule.range);
  }
  return out;
}

std::vector<Error> find_outages(const runtime::Engine& engine) {
  const node::Node& node = engine.node();
  const std::vector<AcceptRule> assigned = watched_assignments(engine);
  std::vector<Error> out;
  for (const Prefix& range : unadvertised_ranges(engine, assigned)) {
    out.push_back({Errc::kUnreachable,
                   "the policy assigns " + range.text() + ", but none of its routers advertises it",
                   "compare `ginnel route ls` with `ginnel policy show`, and check the routers"});
  }
  std::map<Prefix, bool> is_served;
  for (const node::RouteEntry& entry : node.routes().entries()) {
    const auto assigns = [&](const AcceptRule& rule) {
      return rule.applies_to(entry.range) && node.routes().selects(rule, entry.router);
    };
    const bool is_used = entry.is_accepted && !entry.conflict;
    const bool is_watched = node.is_hub() && std::ranges::any_of(assigned, assigns);
    if (!(is_used || is_watched) || advertises(engine, entry.range)) continue;
    is_served[entry.range] |= !is_router_down(node, lookup_peer(node, entry.router)) &&
                              !node.health().is_blocked(entry.router, entry.range);
  }
  for (const auto& [range, has_router] : is_served) {
    if (has_router) continue;
    out.push_back({Errc::kUnreachable,
                   range.text() + " is unreachable: all of its routers are offline or blocked",
                   "check the routers that `ginnel route ls` lists"});
  }
  return out;
}

// Accepting a revoked router's successor is the operator's decision: the rule has the router's Id
// so that a reassigned name cannot capture the traffic.
std::vector<Error> find_stale_rules(const runtime::Engine& engine) {
  const std::vector<AcceptRule>& rules = engine.config().routes.accept;
  Ranges unadvertised = unadvertised_ranges(engine, rules);
  std::vector<Error> out;
  for (const AcceptRule& rule : rules) {
    const std::string revoked = revoked_name(engine.node(), rule.via);
    const bool is_missed = rule.range && unadvertised.erase(*rule.range) > 0;
    if (revoked.empty() && !is_missed) continue;
    const std::string range = RouteScope{rule.range}.text();
    const std::string cause = revoked.empty() ? "none of its routers advertises it"
                                              : "its router " + revoked + " was revoked";
    // The command replaces all rules for the range, so it must repeat the others.
    std::string routers = revoked.empty() ? "ROUTER" : revoked;
    for (const AcceptRule& other : rules) {
      if (other.range == rule.range && other != rule && !revoked.empty())
        routers += " --via " + other.via;
    }
    out.push_back(
        {Errc::kUnreachable, "this node accepts " + range + ", but " + cause,
         "ginnel route accept " + range + " --via " + routers + ", or ginnel route rm " + range});
  }
  return out;
}

void replace_and_log(std::vector<Error>& known, std::vector<Error> found, std::string_view code) {
  for (const Error& problem : found) {
    if (std::ranges::count(known, problem.text, &Error::text) == 0)
      spdlog::warn("{} [{}]", problem.text, code);
  }
  known = std::move(found);
}

}  // namespace

void RouteCoverage::check(runtime::Engine& engine, Nanoseconds uptime) {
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
    engine.save(kHadExitState, to_vector(bytes_of(expects_exit ? "yes" : "no")));
  }
  std::vector<Error> found;
  if (uptime >= kRouteSettleTime) {
    found = find_outages(engine);
    replace_and_log(stale_rules_, find_stale_rules(engine), code_name(Errc::kUnreachable));
  }
  if (expects_exit && !has_exit) {
    found.push_back({Errc::kUnreachable,
                     "routes.kill_switch is set, but no exit node is selected, so internet "
                     "traffic leaves directly",
                     "assign an exit node in the policy, accept one with `ginnel route accept "
                     "0.0.0.0/0`, or turn routes.kill_switch off"});
  }
  replace_and_log(outages_, std::move(found), kNoRouterCode);
}

}  // namespace ginnel::daemon

#include "daemon/routing/route_coverage.h"

#include <spdlog/spdlog.h>

#include "base/join_text.h"
#include "base/problem_ids.h"
#include "daemon/routing/network_planner.h"
#include "local_api/admin/calls.h"
#include "local_api/status/documents.h"
#include "local_api/status/peers.h"
#include "local_api/status/subjects.h"
#include "node/node.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/wg_exports.h"

namespace ginnel::daemon {
namespace {

// The check visits each of up to a thousand clients.
constexpr Nanoseconds kClientCheckInterval = 5s;
// The time that a starting node gets to learn the policy and the routers.
constexpr Nanoseconds kRouteSettleTime = 10s;
// The names or ranges that a problem's text spells out.
constexpr std::size_t kListedMax = 4;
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

// A node that starts while a router is offline does not have it in its directory, and therefore
// not in its route table. It knows the router's advertisement, though, and must report the same
// outage as the nodes that saw the router leave.
std::map<Prefix, std::set<Id>> absent_routers(const runtime::Engine& engine,
                                              std::vector<AcceptRule> rules) {
  const node::RouteSelector& routes = engine.node().routes();
  std::erase_if(rules, [&](const AcceptRule& rule) {
    return !rule.range || advertises(engine, *rule.range) || routes.find_conflict(*rule.range) ||
           routes.unknown_routers(rule.range).empty();
  });
  std::map<Prefix, std::set<Id>> out;
  if (rules.empty()) return out;
  // For this node's own Id, the prediction would be the table in use.
  const node::RouteTable predicted = routes.predict_routes(Id(), rules);
  for (const node::RouteEntry& entry : predicted.entries()) {
    const bool is_absent =
        entry.router != engine.node().self().id && !engine.node().directory().find(entry.router);
    if (entry.is_accepted && is_absent) out[entry.range].insert(entry.router);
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
  if (out.empty()) return out;
  for (const auto& [range, routers] : absent_routers(engine, rules)) out.erase(range);
  return out;
}

struct Outages {
  std::vector<doc::Problem> problems;
  std::map<Prefix, std::string> subjects;
  std::map<Id, std::string> sole_routers;  // with the subjects of their outages

  void add(const Error& error, const Ranges& ranges, const std::string& subject) {
    problems.push_back(health_problem(HealthCode::kNoRouter, error, subject));
    for (const Prefix& range : ranges) subjects[range] = subject;
  }
};

void add_unadvertised_ranges(const runtime::Engine& engine, const std::vector<AcceptRule>& assigned,
                             Outages& out) {
  std::map<std::set<std::string>, Ranges> by_routers;
  for (const Prefix& range : unadvertised_ranges(engine, assigned)) {
    std::set<std::string> selectors;
    for (const AcceptRule& rule : assigned) {
      if (rule.range == range) selectors.insert(rule.via);
    }
    by_routers[selectors].insert(range);
  }
  for (const auto& [selectors, ranges] : by_routers) {
    for (const Prefix& range : ranges) {
      out.add({Errc::kUnreachable,
               "the policy assigns " + range.text() + " to " + join_first(selectors, kListedMax) +
                   ", but none of its routers advertises it",
               "compare `ginnel route ls` with `ginnel policy show`, and check the routers"},
              {range}, router_subject(selectors, ranges));
    }
  }
}

void add_withdrawn_subnets(const runtime::Engine& engine, const SavedScope& scope, Outages& out) {
  std::vector<AcceptRule> rules;
  for (const auto& [range, via] : scope.offered) {
    if (!engine.node().routes().ranges().contains(range)) rules.push_back({range, via});
  }
  for (const Prefix& range : unadvertised_ranges(engine, rules)) {
    if (out.subjects.contains(range)) continue;
    out.add(
        {Errc::kUnreachable, range.text() + " has no router any more, so its traffic is dropped",
         "advertise it again, or remove the rule that has accepted it with `ginnel route rm`"},
        {range}, "");
  }
}

bool has_failed(const node::Node& node, const Id& router, const Prefix& range) {
  return is_router_down(node, lookup_peer(node, router)) || node.health().is_blocked(router, range);
}

// The ranges that have no working router, by their routers.
std::map<std::set<Id>, Ranges> unserved_ranges(const runtime::Engine& engine,
                                               const std::vector<AcceptRule>& assigned) {
  const node::Node& node = engine.node();
  std::vector<AcceptRule> rules = engine.config().routes.accept;
  rules.insert(rules.end(), assigned.begin(), assigned.end());
  std::map<Prefix, std::set<Id>> failed_routers = absent_routers(engine, std::move(rules));
  Ranges served;
  for (const node::RouteEntry& entry : node.routes().entries()) {
    const auto assigns = [&](const AcceptRule& rule) {
      return rule.applies_to(entry.range) && node.routes().selects(rule, entry.router);
    };
    const bool is_used = entry.is_accepted && !entry.conflict;
    const bool is_watched = node.is_hub() && std::ranges::any_of(assigned, assigns);
    if (!(is_used || is_watched) || advertises(engine, entry.range)) continue;
    if (has_failed(node, entry.router, entry.range)) {
      failed_routers[entry.range].insert(entry.router);
    } else {
      served.insert(entry.range);
    }
  }
  std::map<std::set<Id>, Ranges> out;
  for (const auto& [range, routers] : failed_routers) {
    if (!served.contains(range)) out[routers].insert(range);
  }
  return out;
}

// Nodes accept different parts of what a router advertises. For them to agree on the subject, it
// lists all ranges that these routers fail to forward, whether this node uses them or not.
Ranges failed_ranges(const node::Node& node, const std::set<Id>& routers) {
  Ranges out;
  for (const Id& router : routers) {
    for (const Prefix& range : node.routes().advertised_by(router)) {
      if (has_failed(node, router, range)) out.insert(range);
    }
  }
  return out;
}

void add_failed_routers(const node::Node& node, const std::set<Id>& routers, const Ranges& ranges,
                        Outages& out) {
  std::set<std::string> names;
  bool is_any_online = false;
  for (const Id& router : routers) {
    const auto record = node.routes().describe_router(router);
    names.insert(record ? record->name : router.text());
    is_any_online |= !is_router_down(node, lookup_peer(node, router));
  }
  const std::string list = join_first(names, kListedMax);
  std::string text = join_first(ranges, kListedMax, &Prefix::text);
  text += ranges.size() == 1 ? " is unreachable: " : " are unreachable: ";
  if (names.size() == 1) {
    text += "the router " + list + (is_any_online ? " does not forward" : " is offline");
  } else {
    text +=
        "the routers " + list + (is_any_online ? " are offline or do not forward" : " are offline");
  }
  // A hub that is down is reported anyway, and the loss of its routes is part of that problem.
  const bool is_lost_hub = routers.size() == 1 && routers.begin()->is_hub() && !is_any_online;
  const std::string subject =
      is_lost_hub ? node_subject(list, true) : router_subject(names, failed_ranges(node, routers));
  out.add({Errc::kUnreachable, text, "run `ginnel status` on " + list}, ranges, subject);
  if (routers.size() == 1) out.sole_routers[*routers.begin()] = subject;
}

// A WireGuard client can neither fail over nor report a problem, so the hubs watch its gateway.
void add_lost_gateways(const node::Node& node, Outages& out) {
  std::map<Id, std::vector<std::string>> clients;
  for (const auto& [name, client] : node.clients().all()) clients[client.gateway].push_back(name);
  clients.erase(node.self().id);
  for (const auto& [id, names] : clients) {
    const PeerInfo gateway = lookup_peer(node, id);
    if (!is_router_down(node, gateway)) continue;
    const std::string name = admin::name_of(node, id);
    const Error error{
        Errc::kUnreachable,
        "the gateway " + name +
            " is offline, which cuts off its WireGuard clients: " + join_first(names, kListedMax),
        "start it again, or export the clients with another gateway"};
    const auto router = out.sole_routers.find(id);
    const std::string subject =
        router != out.sole_routers.end() ? router->second : node_subject(name, id.is_hub());
    out.problems.push_back(health_problem(HealthCode::kNoGateway, error, subject));
  }
}

Outages find_outages(const runtime::Engine& engine) {
  const std::vector<AcceptRule> assigned = watched_assignments(engine);
  Outages out;
  add_unadvertised_ranges(engine, assigned, out);
  for (const auto& [routers, ranges] : unserved_ranges(engine, assigned))
    add_failed_routers(engine.node(), routers, ranges, out);
  if (engine.node().is_hub()) add_lost_gateways(engine.node(), out);
  return out;
}

// Accepting a revoked router's successor is the operator's decision: the rule has the router's Id
// so that a reassigned name cannot capture the traffic.
std::vector<doc::Problem> find_stale_rules(const runtime::Engine& engine) {
  const std::vector<AcceptRule>& rules = engine.config().routes.accept;
  Ranges unadvertised = unadvertised_ranges(engine, rules);
  std::vector<doc::Problem> out;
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
    const Error error{
        Errc::kUnreachable, "this node accepts " + range + ", but " + cause,
        "ginnel route accept " + range + " --via " + routers + ", or ginnel route rm " + range};
    out.push_back(health_problem(error.code, error));
  }
  return out;
}

// A WireGuard client cannot report that it no longer finds its gateway.
std::vector<doc::Problem> find_lost_clients(const node::Node& node) {
  std::vector<std::string> names;
  for (const auto& [name, client] : node.clients().all()) {
    if (client.gateway == node.self().id && !node::tunnel_change(node, client).empty())
      names.push_back(name);
  }
  if (names.empty()) return {};
  const Error error{Errc::kUnreachable,
                    "this node's address or key has changed since these WireGuard clients were "
                    "exported: " +
                        join_first(names, kListedMax),
                    "`ginnel policy show` lists what each must change"};
  return {health_problem(HealthCode::kNoGateway, error, "", Severity::kWarning)};
}

void replace_and_log(std::vector<doc::Problem>& known, std::vector<doc::Problem> found) {
  for (const doc::Problem& problem : found) {
    if (std::ranges::count(known, problem.text, &doc::Problem::text) == 0)
      spdlog::warn("{} [{}]", problem.text, problem.code.name());
  }
  known = std::move(found);
}

}  // namespace

void RouteCoverage::check(runtime::Engine& engine, const SavedScope* scope, Nanoseconds uptime) {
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
  Outages found;
  if (uptime >= kRouteSettleTime) {
    found = find_outages(engine);
    if (scope) add_withdrawn_subnets(engine, *scope, found);
    replace_and_log(stale_rules_, find_stale_rules(engine));
  }
  if (uptime >= std::max(kRouteSettleTime, next_client_check_)) {
    next_client_check_ = uptime + kClientCheckInterval;
    replace_and_log(lost_clients_, find_lost_clients(engine.node()));
  }
  if (expects_exit && !has_exit) {
    found.add({Errc::kUnreachable,
               "routes.kill_switch is set, but no exit node is selected, so internet "
               "traffic leaves directly",
               "assign an exit node in the policy, accept one with `ginnel route accept "
               "0.0.0.0/0`, or turn routes.kill_switch off"},
              {}, "");
  }
  replace_and_log(outages_, std::move(found.problems));
  subjects_ = std::move(found.subjects);
}

std::string RouteCoverage::subject_for(const Prefix& range) const {
  const auto found = subjects_.find(range);
  return found == subjects_.end() ? "" : found->second;
}

std::string RouteCoverage::subject_for(const node::Node& node, const Address& destination) const {
  // A narrower route that works takes precedence over the failed range.
  const auto* route = node.routes().find_route(destination);
  std::string out;
  std::uint8_t longest = route ? route->first.length : 0;
  for (const auto& [range, subject] : subjects_) {
    if (is_exit(range) || range.length < longest || !covers(range, Prefix::host(destination)))
      continue;
    longest = range.length;
    out = subject;
  }
  return out;
}

}  // namespace ginnel::daemon

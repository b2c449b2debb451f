#include "daemon/api/route_api.h"

#include "base/join_text.h"
#include "base/problems.h"
#include "config/edit.h"
#include "daemon/routing/accept_rules.h"
#include "daemon/routing/kill_switch.h"
#include "daemon/routing/network_planner.h"
#include "local_api/status/peers.h"
#include "node/node.h"
#include "node/routing/acl/acl_enforcer.h"

namespace ginnel::daemon {
namespace {

Error invalid_range_error(const doc::RouteChange& request) {
  return {Errc::kUsage, request.range + " is not a routable range",
          "use a subnet no larger than /8, such as 192.168.7.0/24, or 0.0.0.0/0 for an exit node"};
}

Error exit_conflict_error() {
  return {Errc::kUsage, "an exit node cannot use another exit node", "ginnel route rm 0.0.0.0/0"};
}

// Returns a rule for the requested range, with a placeholder router.
std::optional<AcceptRule> rule_for_range(const doc::RouteChange& request) {
  return AcceptRule::parse(request.range + " via -");
}

template <class Entry>
std::string list_literal(const std::vector<Entry>& entries) {
  const auto literal = [](const Entry& entry) { return doc::encode_request(entry.text()); };
  return "[" + join_text(entries, ", ", literal) + "]";
}

bool is_same_range(const AdvertisedRoute& a, const AdvertisedRoute& b) {
  return a.range == b.range;
}

bool is_same_range(const AcceptRule& a, const AcceptRule& b) {
  return a.range == b.range || (a.is_for_exit() && b.is_for_exit());
}

// Replaces the entries for one range in place, so that repeating a command changes nothing.
template <class Entry>
void replace_range_entries(std::vector<Entry>& entries, const std::vector<Entry>& replacements) {
  const auto is_replaced = [&](const Entry& old) {
    return is_same_range(old, replacements.front());
  };
  const auto index = std::ranges::find_if(entries, is_replaced) - entries.begin();
  std::erase_if(entries, is_replaced);
  entries.insert(entries.begin() + index, replacements.begin(), replacements.end());
}

const std::vector<AcceptRule>& assigned_routes(const node::Node& node) {
  return node.access().network().assigned_routes();
}

bool is_assigned(const node::Node& node, const node::RouteEntry& entry) {
  return std::ranges::any_of(assigned_routes(node), [&](const AcceptRule& rule) {
    return rule.applies_to(entry.range) && node.routes().selects(rule, entry.router);
  });
}

// Whether the policy gives this node any route within `scope` that `routes` does not refuse.
bool follows_policy_in(const node::Node& node, config::Config::Routes routes,
                       const RouteScope& scope) {
  routes.accept.clear();
  return std::ranges::any_of(accept_rules(routes, assigned_routes(node)),
                             [&](const AcceptRule& rule) { return scope.overlaps(*rule.range); });
}

doc::Route route_row(const node::Node& node, const NetworkPlanner* planner,
                     const node::RouteEntry& entry, const std::map<Prefix, Error>& broken) {
  const PeerInfo router = lookup_peer(node, entry.router);
  if (is_in_use(node, entry) && planner && !planner->is_installed(entry.range))
    return {entry.range.text(), router.name, "waiting", "this host has not installed it yet"};
  if (is_in_use(node, entry) && broken.contains(entry.range))
    return {entry.range.text(), router.name, "blocked", broken.at(entry.range).text};
  if (entry.is_accepted && !entry.conflict && is_router_down(node, router))
    return {entry.range.text(), router.name, "blocked", "the router is down"};
  if (!entry.conflict && node.health().is_blocked(entry.router, entry.range))
    return {entry.range.text(), router.name, "blocked", "the router does not forward it"};
  const char* state = entry.conflict           ? "clash"
                      : !entry.is_accepted     ? "offered"
                      : is_in_use(node, entry) ? "active"
                                               : "standby";
  std::string note = is_router_down(node, router) ? "the router is down" : "";
  if (entry.conflict)
    note = "this host has " + entry.conflict->range.text() + " " + entry.conflict->description;
  return {entry.range.text(), router.name, state, note};
}

}  // namespace

void RouteApi::list(const local_api::Responder& responder) { responder.ok(doc::encode(listing())); }

void RouteApi::add_route(const doc::RouteChange& request, const local_api::Responder& responder) {
  enqueue({Edit::kAdd, request, responder});
}

void RouteApi::accept_route(const doc::RouteChange& request,
                            const local_api::Responder& responder) {
  enqueue({Edit::kAccept, request, responder});
}

void RouteApi::remove_route(const doc::RouteChange& request,
                            const local_api::Responder& responder) {
  enqueue({Edit::kRemove, request, responder});
}

void RouteApi::respond(const Result<bool, Error>& changed,
                       const local_api::Responder& responder) const {
  if (!changed) return responder.fail(changed.error());
  doc::RouteList response = listing();
  response.changed = *changed;
  responder.ok(doc::encode(response));
}

doc::RouteList RouteApi::listing() const {
  std::vector<doc::RouteList::Warning> warnings;
  std::map<Prefix, Error> broken;
  if (const NetworkPlanner* planner = host_.routes()) {
    broken = planner->broken();
    const auto warn = [&](const Error& e) { warnings.push_back({e.text, command_hint(e)}); };
    for (const Error& problem : planner->forwarding_problems()) warn(problem);
    for (const auto& [range, problem] : planner->blocked()) warn(problem);
    for (const auto& [range, problem] : broken) warn(problem);
    for (const Error& problem : planner->problems()) warn(problem);
    if (const auto problem = planner->missing_exit()) warn(*problem);
    for (const Error& effect : planner->side_effects()) warn(effect);
  }
  if (host_.is_userspace() && !accept_rules(engine_).empty()) {
    warnings.push_back({"without a TUN device, only the proxy and `ginnel nc` use routes",
                        "ginnel help proxy.listen"});
  }
  return {route_rows(broken), std::move(warnings)};
}

std::vector<doc::Route> RouteApi::route_rows(const std::map<Prefix, Error>& broken) const {
  const node::Node& node = engine_.node();
  const NetworkPlanner* planner = host_.routes();
  const bool forwards = planner && !planner->router_failure();
  std::vector<doc::Route> out;
  for (const AdvertisedRoute& own : engine_.config().routes.advertise) {
    const char* state = !forwards                                ? "failed"
                        : planner->blocked().contains(own.range) ? "blocked"
                                                                 : "own";
    out.push_back(
        {own.range.text(), node.self().name, state, own.masquerade ? "" : "no masquerading"});
  }
  for (const node::RouteEntry& entry : node.routes().entries()) {
    doc::Route& route = out.emplace_back(route_row(engine_.node(), host_.routes(), entry, broken));
    const auto& advertised = engine_.config().routes.advertise;
    if (entry.conflict &&
        std::ranges::count(advertised, entry.range, &AdvertisedRoute::range) > 0) {
      route.state = "offered";
      route.note = "this node also advertises it";
    }
    if (entry.conflict && node.health().is_blocked(entry.router, entry.range))
      route.note += "; the router does not forward it";
    if (!is_assigned(node, entry)) continue;
    const auto refuses = [&](const RouteScope& scope) { return scope.overlaps(entry.range); };
    if (!entry.is_accepted && std::ranges::any_of(engine_.config().routes.refuse, refuses))
      route.state = "refused";
    if (route.note.empty()) route.note = "assigned by the policy";
  }
  for (const AcceptRule& rule : accept_rules(engine_)) {
    if (is_advertised(node, rule)) continue;
    const auto id = node.resolve(rule.via);
    const std::string name = id ? lookup_peer(node, *id).name : revoked_name(node, rule.via);
    const bool is_tag = rule.via.contains('=');
    const char* note =
        id || is_tag ? "accepted, but not advertised" : "accepted, but no node has this name";
    if (!id && !name.empty()) note = "revoked; accept the route again from its successor";
    if (node.pins().holder_of_name(rule.via) && !node.holder_of(rule.via))
      note = "its name is not approved; see `ginnel policy show`";
    out.push_back(
        {rule.range ? rule.range->text() : "any", name.empty() ? rule.via : name, "waiting", note});
  }
  if (!planner) return out;
  for (const auto& [range, via] : planner->scope().offered) {
    if (is_advertised(node, {range, via})) continue;
    const auto id = node.resolve(via);
    out.push_back({range.text(), id ? lookup_peer(node, *id).name : via, "waiting",
                   "accepted, but no longer advertised"});
  }
  return out;
}

std::optional<doc::Exit> RouteApi::exit_status(const std::map<Prefix, Error>& broken) const {
  if (!uses_exit(engine_)) return std::nullopt;
  const NetworkPlanner* planner = host_.routes();
  doc::Exit out{.state = "waiting",
                .kill_switch = uses_kill_switch(engine_) && host_.kill_switch().is_intact()};
  // Not "active", because the rest of the host's traffic bypasses the exit node.
  if (const auto* route = host_.is_userspace() ? find_exit_route(engine_.node()) : nullptr) {
    out.via = lookup_peer(engine_.node(), route->router).name;
    out.state = "proxy-only";
  }
  for (const node::RouteEntry& entry : engine_.node().routes().entries()) {
    if (!planner || !is_exit(entry.range) || entry.router != planner->exit_node()) continue;
    const doc::Route route = route_row(engine_.node(), host_.routes(), entry, broken);
    out.via = route.via;
    if (out.state != "active") out.state = route.state;
  }
  return out;
}

std::optional<RouteApi::Explanation> RouteApi::explain(const std::string& target) const {
  const node::Node& node = engine_.node();
  const NetworkPlanner* planner = host_.routes();
  const auto address = Address::parse(target);
  if (!address || any_covers(node.local_endpoints().overlay(), Prefix::host(*address)))
    return std::nullopt;
  const std::string device = planner ? planner->device() : "userspace";
  const std::string interface = planner ? planner->egress_interface(*address)
                                : node.routes().has_route(*address) ? device
                                                                    : "";
  const bool is_tunneled = interface == device;
  const auto rank = [&](const node::RouteEntry& entry) {
    return std::tuple(is_tunneled && is_in_use(node, entry), entry.range.length,
                      is_in_use(node, entry));
  };
  const node::RouteEntry* best = nullptr;
  for (const node::RouteEntry& entry : node.routes().entries()) {
    if (covers(entry.range, Prefix::host(*address)) && (!best || rank(entry) > rank(*best)))
      best = &entry;
  }
  Explanation out;
  if (best)
    out.route.advertised = route_row(engine_.node(), host_.routes(), *best,
                                     planner ? planner->broken() : std::map<Prefix, Error>());
  // A router reaches its own subnets directly, whatever wider ranges others offer.
  std::vector<Prefix> own;
  for (const AdvertisedRoute& route : engine_.config().routes.advertise) own.push_back(route.range);
  const std::optional<Prefix> subnet = is_tunneled ? std::nullopt : longest_match(own, *address);
  if (subnet && !is_exit(*subnet) && (!best || subnet->length >= best->range.length)) {
    // The rows of the own routes come first.
    out.route.advertised = route_rows({})[std::ranges::find(own, *subnet) - own.begin()];
  }
  if (best && is_tunneled && is_in_use(node, *best)) out.router = best->router;
  out.route.address = address->text();
  out.route.device = interface;
  out.route.tunneled = is_tunneled;
  return out;
}

RouteApi::EditResult RouteApi::add(const doc::RouteChange& request, Routes& routes) const {
  auto route = AdvertisedRoute::parse(request.range);
  if (!route) return Fail(invalid_range_error(request));
  route->masquerade = request.masquerade.value_or(true);
  for (const Prefix& overlay : engine_.node().local_endpoints().overlay()) {
    if (!covers(overlay, route->range)) continue;
    return Fail(route_conflict_error(route->range, {overlay, "for the overlay"}));
  }
  if (is_exit(route->range) && std::ranges::any_of(routes.accept, &AcceptRule::is_for_exit)) {
    return Fail(exit_conflict_error());
  }
  replace_range_entries(routes.advertise, {*route});
  return {};
}

// Returns the name of the only node that advertises the rule's range. A rule must name its router,
// or any member could hijack the traffic by advertising the range.
Result<std::string, Error> RouteApi::find_sole_router(const AcceptRule& rule) const {
  std::set<std::string> names;
  for (const node::RouteEntry& entry : engine_.node().routes().entries()) {
    if (entry.range == rule.range) names.insert(lookup_peer(engine_.node(), entry.router).name);
  }
  // The lookup of the true router may have failed, which must not leave an attacker as the only
  // one.
  const node::Node& node = engine_.node();
  if (!names.empty() && node.directory_client().is_partial()) {
    for (const Id& id : node.routes().unknown_routers(rule.range)) names.insert(id.text());
  }
  if (names.size() == 1) return *names.begin();
  const std::string hint = "specify the routers you trust with --via NODE";
  if (!rule.range) return Fail(Error{Errc::kUsage, "`any` requires a router", hint});
  if (names.empty()) {
    return Fail(Error{Errc::kUnknownPeer, "no node advertises " + rule.range->text(),
                      "run `ginnel route ls` to list advertised routes, or accept it in advance "
                      "with --via NODE"});
  }
  return Fail(Error{
      Errc::kUsage,
      "multiple nodes advertise " + rule.range->text() + ": " + join_text(names, ", "), hint});
}

RouteApi::EditResult RouteApi::accept(const doc::RouteChange& request, Routes& routes) const {
  auto rule = rule_for_range(request);
  if (!rule) return Fail(invalid_range_error(request));
  if (rule->is_for_exit() &&
      std::ranges::any_of(routes.advertise, is_exit, &AdvertisedRoute::range)) {
    return Fail(exit_conflict_error());
  }
  std::vector<std::string> routers = request.via;
  std::erase_if(routes.refuse, [&](const RouteScope& scope) {
    return is_same_range(AcceptRule{scope.range, ""}, *rule);
  });
  // A local rule would stop the node from following later changes of the policy.
  const bool was_refused = routes.refuse != engine_.config().routes.refuse;
  if (was_refused && routers.empty() && follows_policy_in(engine_.node(), routes, {rule->range}))
    return {};
  const auto conflict =
      rule->range ? engine_.node().routes().find_conflict(*rule->range) : std::nullopt;
  if (conflict) return Fail(route_conflict_error(*rule->range, *conflict));
  if (routers.empty()) {
    const auto router = find_sole_router(*rule);
    if (!router) return Fail(router.error());
    routers.push_back(*router);
  }
  std::vector<AcceptRule> rules;
  for (const std::string& router : routers) {
    // Prefer the Id, since a name can be reassigned to another node.
    const auto id = engine_.node().resolve(router);
    rules.push_back({rule->range, id ? id->text() : router});
  }
  replace_range_entries(routes.accept, rules);
  return {};
}

RouteApi::EditResult RouteApi::remove(const doc::RouteChange& request, Routes& routes) const {
  const auto rule = rule_for_range(request);
  if (!rule) return Fail(invalid_range_error(request));
  const auto is_same = [&](const AcceptRule& old) { return is_same_range(old, *rule); };
  const auto is_own = [&](const AdvertisedRoute& own) { return own.range == rule->range; };
  const bool was_accepted = std::erase_if(routes.accept, is_same) > 0;
  if (std::erase_if(routes.advertise, is_own) > 0) return {};
  const RouteScope scope{rule->range};
  if (std::ranges::count(routes.refuse, scope) > 0) return {};
  if (follows_policy_in(engine_.node(), routes, scope)) {
    routes.refuse.push_back(scope);
    return {};
  }
  if (was_accepted) return {};
  return Fail(
      Error{Errc::kUsage,
            "this node does not advertise " + request.range + " and has no accept rule for it",
            "`ginnel config get routes.accept` shows the rules"});
}

void RouteApi::enqueue(Change change) {
  changes_.push_back(std::move(change));
  if (changes_.size() == 1) start_change();
}

void RouteApi::finish_change(const Result<bool, Error>& changed) {
  respond(changed, changes_.front().responder);
  changes_.pop_front();
  if (!changes_.empty()) start_change();
}

// Reloads first, in case the file was edited by hand.
void RouteApi::start_change() {
  if (changes_.front().responder.cancelled()) return finish_change(false);
  const Edit edit = changes_.front().edit;
  const doc::RouteChange& request = changes_.front().request;
  const NetworkPlanner* planner = host_.routes();
  const bool needs_tun = edit == Edit::kAdd || (edit == Edit::kAccept && !host_.is_userspace());
  if (needs_tun && !planner) {
    return finish_change(
        Fail(Error{Errc::kNoTun, "this requires a TUN device, which this node does not have",
                   "ginnel doctor"}));
  }
  if (const auto loaded = reload_(); !loaded) return finish_change(Fail(loaded.error()));
  const Routes before = engine_.config().routes;
  Routes after = before;
  EditResult done = edit == Edit::kAdd      ? add(request, after)
                    : edit == Edit::kAccept ? accept(request, after)
                                            : remove(request, after);
  if (!done) return finish_change(Fail(done.error()));
  const bool changed = after.advertise != before.advertise || after.accept != before.accept ||
                       after.refuse != before.refuse;
  const auto rewrite = plan_rewrite(after);
  if (!rewrite) return finish_change(Fail(rewrite.error()));
  apply(*rewrite, [=, this] {
    // The route is withdrawn, but the old firewall would still forward for a peer that ignores
    // that.
    const bool has_withdrawn = edit == Edit::kRemove && after.advertise != before.advertise;
    if (planner && has_withdrawn && planner->firewall_failure()) {
      Error error = *planner->firewall_failure();
      error.text = "the route is withdrawn, but the firewall may still allow it: " + error.text;
      return finish_change(Fail(error));
    }
    if (!planner || edit == Edit::kRemove) return finish_change(changed);
    const auto failure = edit == Edit::kAdd ? planner->router_failure() : planner->routes_failure();
    if (!failure) return finish_change(changed);
    roll_back(*rewrite, *failure);
  });
}

Result<RouteApi::Rewrite, Error> RouteApi::plan_rewrite(const Routes& routes) const {
  const std::filesystem::path& path = engine_.startup_state().config.path;
  auto text = config::read_config_text(path);
  // An ephemeral node can run without the file.
  std::error_code error;
  if (engine_.startup_state().store.is_discarding() && !std::filesystem::exists(path, error) &&
      !error)
    text = std::string();
  if (!text) return Fail(text.error());
  auto edited = config::set_key(*text, "routes.advertise", list_literal(routes.advertise));
  if (edited) edited = config::set_key(*edited, "routes.accept", list_literal(routes.accept));
  if (edited && routes.refuse != engine_.config().routes.refuse)
    edited = config::set_key(*edited, "routes.refuse", list_literal(routes.refuse));
  if (!edited) {
    return Fail(Error{Errc::kUsage, "cannot automatically edit " + path.string(),
                      "edit [routes] manually, then run `ginnel config reload`"});
  }
  return Rewrite{*std::move(text), *std::move(edited)};
}

// Ends the change if the file cannot be written or loaded.
void RouteApi::apply(const Rewrite& rewrite, const std::function<void()>& on_applied) {
  write_config(rewrite, [=, this](const EditResult& written) {
    if (!written) return finish_change(Fail(written.error()));
    if (const auto loaded = reload_(); !loaded) return roll_back(rewrite, loaded.error());
    host_.after_network_updates(on_applied, std::nullopt);
  });
}

void RouteApi::roll_back(const Rewrite& rewrite, Error failure) {
  write_config({rewrite.after, rewrite.before}, [this, failure](const EditResult& written) mutable {
    if (written) {
      (void)reload_();
    } else {
      failure.text += "; cannot undo the change: " + written.error().text;
    }
    host_.after_network_updates([this, failure] { finish_change(Fail(failure)); }, std::nullopt);
  });
}

void RouteApi::write_config(Rewrite rewrite, Done done) {
  const auto write = [path = engine_.startup_state().config.path,
                      rewrite = std::move(rewrite)]() -> EditResult {
    // The change may have waited for the disk or for nft, and the user may have edited the file
    // since it was read. That edit must not be lost.
    if (config::read_config_text(path).value_or(std::string()) != rewrite.before)
      return Fail(Error{Errc::kConflict, path.string() + " was edited meanwhile", "try again"});
    return config::write_config_text(path, rewrite.after);
  };
  engine_.disk().run(write, std::move(done));
}

}  // namespace ginnel::daemon

#include "node/routing/routes/route_selector.h"

#include "node/routing/wg_clients/client_principal.h"

namespace ginnel::node {
namespace {

// The daemon answers RoutesChanged by comparing all routes with the kernel's, and reconciliation
// visits every WireGuard client. A burst of changes is therefore applied in batches.
constexpr TokenBucket kReconcileLimit{16, 250ms};
// Polling interval while there are local WireGuard clients.
constexpr Nanoseconds kReconcileInterval = 1s;

const wire::RouteAdvertisement& advertisement_in(const records::RecordPtr& record) {
  return record->as<records::Routes>().advertisement;
}

directory::Key router_key(const AcceptRule& rule) {
  if (const auto id = Id::parse(rule.via)) return directory::id_key(*id);
  const bool is_tag = rule.via.contains('=');
  return is_tag ? directory::tag_key(rule.via) : directory::name_key(rule.via);
}

// The ranges that a rule would accept, judging by the certificate in the record. No pin confirms
// that certificate, so a rule that selects by name or tag needs an explicit range.
std::vector<Prefix> expected_ranges(const TrustStore& trust, const std::vector<AcceptRule>& rules,
                                    const Id& id, const records::RecordPtr& record) {
  std::optional<PeerRecord> router;
  const auto would_select = [&](const AcceptRule& rule) {
    if (const auto via = Id::parse(rule.via)) return *via == id;
    if (!rule.range) return false;
    if (!router)
      router =
          trust.describe(*records::parse_certificate(record->as<records::Routes>().certificate));
    return router->name == rule.via || has_tag(router->tags, rule.via);
  };
  std::vector<Prefix> out;
  for (const Prefix& range : advertisement_in(record).routes) {
    const auto would_accept = [&](const AcceptRule& rule) {
      return rule.applies_to(range) && would_select(rule);
    };
    if (std::ranges::any_of(rules, would_accept)) out.push_back(range);
  }
  return out;
}

}  // namespace

void RouteSelector::set_policy(Instant now, RoutePolicy policy) {
  if (policy == policy_) return;
  const bool has_new_rules = policy.accept != policy_.accept;
  policy_ = std::move(policy);
  if (has_new_rules) {
    holders_.clear();
    load_all_advertisements(now);
  }
  out_.forwarding_changed();
  reconcile(now);
}

std::vector<Id> RouteSelector::unknown_routers(const std::optional<Prefix>& range) const {
  std::vector<Id> out;
  for (const auto& [id, record] : advertisements_) {
    if (id == self_.id || directory_.find(id)) continue;
    const std::vector<Prefix>& routes = advertisement_in(record).routes;
    if (range ? std::ranges::count(routes, *range) > 0 : !routes.empty()) out.push_back(id);
  }
  return out;
}

std::optional<LocalRange> RouteSelector::find_conflict(const Prefix& range) const {
  const RoutePolicy policy = effective_policy();
  const LocalRange* conflict = policy.find_conflict(range);
  return conflict ? std::optional(*conflict) : std::nullopt;
}

bool RouteSelector::selects(const AcceptRule& rule, const Id& node) const {
  const Peer* peer = directory_.find(node);
  return peer && selects(rule, peer->record);
}

bool RouteSelector::selects(const AcceptRule& rule, const PeerRecord& router) const {
  if (const auto id = Id::parse(rule.via)) return router.has_id(*id);
  if (const auto holder = names_->holder_of(rule.via)) return holder->id == router.id;
  // A prediction can concern a router that this node has never met, and so has not pinned.
  if (!trust_.pins().contains(router.id) && router.name == rule.via) return router.is_name_approved;
  return has_tag(router.tags, rule.via);
}

std::optional<bool> RouteSelector::is_reported_online(const WgClientList::Client& client) const {
  const auto found = advertisements_.find(client.gateway);
  if (found == advertisements_.end()) return false;
  const std::vector<Id>& online = advertisement_in(found->second).online_clients;
  if (std::ranges::count(online, client.id) > 0) return true;
  if (online.size() < wire::RouteAdvertisement::kOnlineClientsMax) return false;
  return std::nullopt;
}

// --- Lookup

const ClientRoutes* RouteSelector::routes_of(const Address& client) const {
  const auto found = client_index_.find(client);
  return found == client_index_.end() ? nullptr : &client_routes_[found->second];
}

const RouteTable::Route* RouteSelector::find_route(const Address& remote,
                                                   const Address& client) const {
  const ClientRoutes* own = routes_of(client);
  return own ? own->find(table_, remote) : table_.find(remote);
}

std::optional<Id> RouteSelector::next_hop(Instant now, const Address& destination,
                                          const Address& client) {
  const RouteTable::Route* route = find_route(destination, client);
  if (!route || route->second.all.empty()) return std::nullopt;
  const Routers& routers = route->second;
  if (routers.all.size() > 1) monitor_.record_use(now, routers.current);
  return routers.current;
}

bool RouteSelector::is_allowed_source(const Id& node, const Address& source,
                                      const Address& client) const {
  const RouteTable::Route* route = find_route(source, client);
  return route && std::ranges::count(route->second.all, node) > 0;
}

std::vector<Prefix> RouteSelector::client_scope() const {
  std::set<Prefix> out;
  for (const ClientRoutes& routes : client_routes_) {
    for (const Prefix& range : routes.scope()) out.insert(range);
  }
  return {out.begin(), out.end()};
}

// --- Prediction

std::vector<Prefix> RouteSelector::advertised_by(const Id& node) const {
  if (node == self_.id) return policy_.advertised;
  const auto found = advertisements_.find(node);
  return found == advertisements_.end() ? std::vector<Prefix>()
                                        : advertisement_in(found->second).routes;
}

std::vector<Id> RouteSelector::advertisers_of(const Address& address) const {
  const auto has_address = [&](const Prefix& range) {
    return !is_exit(range) && covers(range, Prefix::host(address));
  };
  std::vector<Id> out;
  for (const auto& [id, record] : advertisements_) {
    if (std::ranges::any_of(advertisement_in(record).routes, has_address)) out.push_back(id);
  }
  return out;
}

// In a large network, most routers are known only by the certificate in their advertisement.
std::optional<PeerRecord> RouteSelector::describe_router(const Id& id) const {
  if (id == self_.id) return self_;
  if (const Peer* peer = directory_.find(id)) return peer->record;
  const auto found = advertisements_.find(id);
  if (found == advertisements_.end()) return std::nullopt;
  return trust_.describe(
      *records::parse_certificate(found->second->as<records::Routes>().certificate));
}

void RouteSelector::predict_entries(const RoutePolicy& policy, const Id& owner,
                                    RouteTable& table) const {
  for (const auto& [id, record] : advertisements_) {
    const auto is_wanted = [&](const Prefix& range) {
      return std::ranges::any_of(policy.accept,
                                 [&](const AcceptRule& rule) { return rule.applies_to(range); });
    };
    if (id != owner && std::ranges::any_of(advertisement_in(record).routes, is_wanted))
      table.set_entries(id, evaluate_routes(policy, *describe_router(id)));
  }
  table.commit([](const Id&) { return true; });
}

RouteTable RouteSelector::predict_routes(const Id& node,
                                         const std::vector<AcceptRule>& assigned) const {
  if (node == self_.id) return table_;
  RoutePolicy policy{.advertised = advertised_by(node)};
  policy.accept = without_advertised(assigned, policy.advertised);
  std::set<Prefix> local(policy.advertised.begin(), policy.advertised.end());
  for (const Prefix& range : local_endpoints_.overlay()) local.insert(range);
  for (const Prefix& range : local) policy.local.push_back({range, ""});
  RouteTable out;
  out.set_local_ranges(std::move(local));
  predict_entries(policy, node, out);
  return out;
}

ClientRoutes RouteSelector::predict_client_routes(const Id& gateway,
                                                  std::vector<AcceptRule> assigned) const {
  ClientRoutes out;
  out.configure(client_settings(gateway, std::move(assigned)));
  predict_entries(out.settings().policy, gateway, out.table());
  return out;
}

// --- Node events

void RouteSelector::schedule_reconcile(Instant now) {
  if (advertisements_.empty() && table_.empty() && policy_.advertised.empty() &&
      wg_clients_.recorded().empty())
    return;
  next_reconcile_ =
      earlier(next_reconcile_, std::max(now, kReconcileLimit.next_allowed(reconcile_bucket_)));
}

void RouteSelector::handle_network_policy(Instant now, const acl::NetworkPolicy& policy) {
  acl::NetworkPolicy next{.routes = policy.routes};
  if (!policy.routes.empty()) next.groups = policy.groups;
  if (next == assignments_) return;
  assignments_ = std::move(next);
  grouped_clients_.reset();
  schedule_reconcile(now);
}

void RouteSelector::handle_allowlist_changed(Instant now) {
  mark_all_stale();
  schedule_reconcile(now);
}

void RouteSelector::handle_records(Instant now, const RecordChanges& changes) {
  if (changes.affects_trust) {
    load_all_advertisements(now);
    return schedule_reconcile(now);
  }
  const records::Authority& authority = trust_.authority();
  for (const records::RecordPtr& record : changes.records) {
    if (!record->get_if<records::Routes>()) continue;
    // An erased record has no entry that would tell its signer's role.
    load_advertisement(authority.peer_id(record->signer));
    load_advertisement(authority.hub_id(record->signer));
  }
  if (!stale_.empty()) schedule_reconcile(now);
}

// Any member can advertise routes. One that this node neither knows nor expects must not cost it a
// reconciliation, and is evaluated if it enters the directory.
void RouteSelector::load_advertisement(const Id& id) {
  const auto matters = [&](const records::RecordPtr& record) {
    const auto expects = [&](const ClientRoutes& routes) {
      return !expected_ranges(trust_, routes.settings().policy.accept, id, record).empty();
    };
    return id == self_.id || directory_.find(id) || !expected_subnets(id, record).empty() ||
           std::ranges::any_of(client_routes_, expects);
  };
  if (const auto before = advertisements_.extract(id); before && matters(before.mapped()))
    stale_.insert(id);
  const records::RecordPtr record = trust_.authority().current<records::Routes>(id);
  if (!record) return;
  advertisements_[id] = record;
  if (matters(record)) stale_.insert(id);
}

void RouteSelector::load_all_advertisements(Instant now) {
  mark_all_stale();
  advertisements_.clear();
  const records::RecordSet& set = trust_.authority().set();
  for (const records::RecordPtr& record : set.select(records::kind_of<records::Routes>())) {
    const records::RecordSet::Entry& entry = *set.find(record->hash);
    if (entry.audience != records::Audience::kNobody)
      load_advertisement(entry.author->provenance.id);
  }
  watch_routers(now);
}

// Those of this node and of its clients.
std::vector<const AcceptRule*> RouteSelector::all_rules() const {
  std::vector<const AcceptRule*> out;
  for (const AcceptRule& rule : policy_.accept) out.push_back(&rule);
  for (const ClientRoutes& routes : client_routes_) {
    for (const AcceptRule& rule : routes.settings().policy.accept) out.push_back(&rule);
  }
  return out;
}

// The watches follow from the rules and the admins' records, so no member can add itself to them.
void RouteSelector::watch_routers(Instant now) {
  std::set<directory::Key> keys;
  for (const AcceptRule* rule : all_rules()) keys.insert(router_key(*rule));
  for (const WgClientList::Client& client : wg_clients_.recorded())
    keys.insert(directory::id_key(client.gateway));
  directory_service_->set_routers(now, std::move(keys));
}

void RouteSelector::mark_all_stale() {
  for (const auto& [id, record] : advertisements_) stale_.insert(id);
}

void RouteSelector::mark_changed_peers_stale() {
  for (const Id& id : out_.take_changed_peers()) {
    if (advertisements_.contains(id)) stale_.insert(id);
  }
}

// A router can gain or lose a name without any change to its own entry, as when a WireGuard client
// takes the name, or the policy starts to require an approval for it.
void RouteSelector::mark_name_holders_stale() {
  for (const AcceptRule* rule : all_rules()) {
    const Id holder = names_->holder_of(rule->via).value_or(NameHolder()).id;
    const Id before = std::exchange(holders_[rule->via], holder);
    if (before != holder) stale_.insert({before, holder});
  }
}

// A node without routes or online WireGuard clients signs nothing.
void RouteSelector::advertise(Instant now) {
  const wire::RouteAdvertisement next{policy_.advertised, wg_clients_.online_clients(now)};
  const records::RecordPtr last = trust_.authority().current<records::Routes>(self_.id);
  const bool is_same = next == (last ? advertisement_in(last) : wire::RouteAdvertisement());
  // The record expires with the certificate in it. Other nodes also erase it at this node's end
  // date or offboarding, so they need a new one when an admin changes either.
  const records::Tenure tenure = trust_.authority().tenure_of(self_.provenance);
  const bool has_new_tenure = std::exchange(advertised_tenure_, tenure).value_or(tenure) != tenure;
  const bool is_outdated =
      last && (has_new_tenure || self_.chain != last->as<records::Routes>().certificate);
  if (is_same && !is_outdated) return;
  if (auto record = records_.sign(now, self_.id, records::Routes{to_vector(self_.chain), next}))
    advertisements_[self_.id] = record;
}

void RouteSelector::handle_timeout(Instant now) {
  mark_changed_peers_stale();
  if (!stale_.empty()) schedule_reconcile(now);
  if (const auto end = wg_clients_.next_end(); end && *end <= validation_time(now)) reconcile(now);
  if (next_reconcile_ && *next_reconcile_ <= now) reconcile(now);
  if (next_health_check_ && *next_health_check_ <= now) check_routers(now);
}

// --- Reconciliation

void RouteSelector::reconcile(Instant now) {
  kReconcileLimit.try_consume(now, reconcile_bucket_);
  wg_clients_.reconcile(now);
  advertise(now);
  const bool is_gateway = wg_clients_.is_gateway();
  directory_service_->set_global(now, DirectoryService::GlobalRole::kRouter,
                                 !policy_.advertised.empty() || is_gateway);
  next_reconcile_.reset();
  if (is_gateway) next_reconcile_ = now + kReconcileInterval;
  update_local_state();
  update_clients(now);
  mark_changed_peers_stale();
  mark_name_holders_stale();
  for (const Id& id : std::exchange(stale_, {})) update_router(id);
  publish_changes(now);
}

RoutePolicy RouteSelector::effective_policy() const {
  RoutePolicy out = policy_;
  for (const Prefix& range : local_endpoints_.overlay())
    out.local.push_back({range, "for the overlay"});
  for (const Prefix& range : out.advertised) out.local.push_back({range, "as its own route"});
  for (const Prefix& range : sessions_.wg_client_prefixes()) {
    out.local.push_back({range, "for a WireGuard client"});
  }
  return out;
}

void RouteSelector::update_local_state() {
  if (RoutePolicy policy = effective_policy(); policy != applied_) {
    applied_ = std::move(policy);
    std::set<Prefix> local;
    for (const LocalRange& entry : applied_.local) local.insert(entry.range);
    table_.set_local_ranges(std::move(local));
    mark_all_stale();
  }
  std::map<Prefix, Id> gateways;
  for (const auto& [name, client] : wg_clients_.clients().all()) {
    if (client.gateway == self_.id) continue;
    for (const Address& address : client.addresses)
      gateways[Prefix::host(address)] = client.gateway;
  }
  table_.set_gateways(std::move(gateways));
}

void RouteSelector::update_clients(Instant now) {
  std::vector<acl::Principal> served;
  for (const auto& [name, client] : wg_clients_.clients().all()) {
    if (!assignments_.routes.empty() && wg_clients_.tunnel_of(client))
      served.push_back(client_principal(client, *names_));
  }
  bool has_changed = false;
  if (served != grouped_clients_) {
    has_changed = !client_routes_.empty();
    grouped_clients_ = std::move(served);
    group_clients();
    has_changed |= !client_routes_.empty();
  }
  for (ClientRoutes& routes : client_routes_)
    has_changed |= routes.configure(client_settings(self_.id, routes.settings().policy.accept));
  if (!has_changed) return;
  holders_.clear();
  mark_all_stale();
  watch_routers(now);
  out_.paths_changed();
}

// A table whose rules are still in use is kept, so that its clients stay with their routers.
void RouteSelector::group_clients() {
  std::vector<ClientRoutes> before = std::exchange(client_routes_, {});
  client_index_.clear();
  for (const acl::Principal& client : *grouped_clients_) {
    const std::vector<AcceptRule> rules = assignments_.routes_for(client);
    if (rules.empty()) continue;
    const auto has_rules = [&](const ClientRoutes& routes) {
      return routes.settings().policy.accept == rules;
    };
    const auto index = static_cast<std::size_t>(std::ranges::find_if(client_routes_, has_rules) -
                                                client_routes_.begin());
    if (index == client_routes_.size()) {
      const auto kept = std::ranges::find_if(before, has_rules);
      client_routes_.push_back(kept == before.end() ? ClientRoutes() : std::exchange(*kept, {}));
      client_routes_.back().configure(client_settings(self_.id, rules));
    }
    for (const Address& address : client.addresses) client_index_[address] = index;
  }
}

ClientRoutes::Settings RouteSelector::client_settings(const Id& gateway,
                                                      std::vector<AcceptRule> assigned) const {
  ClientRoutes::Settings out;
  out.policy = {.advertised = advertised_by(gateway), .accept = std::move(assigned)};
  for (const Prefix& range : local_endpoints_.overlay())
    out.policy.local.push_back({range, "for the overlay"});
  if (out.policy.advertised.empty()) return out;
  for (const RouteEntry& entry : evaluate_routes(out.policy, *describe_router(gateway))) {
    if (entry.is_accepted) out.via_gateway.push_back(entry.range);
  }
  return out;
}

void RouteSelector::update_router(const Id& id) {
  const PeerRecord* router = nullptr;
  bool is_pending = false;
  const auto found = advertisements_.find(id);
  if (found != advertisements_.end() && id != self_.id) {
    if (!admission_->verify(id) || !directory_.find(id)) {
      is_pending = true;
    } else if (admission_->is_allowed(id)) {
      router = &directory_.find(id)->record;
    }
  }
  const auto entries_under = [&](const RoutePolicy& policy) {
    return router ? evaluate_routes(policy, *router) : std::vector<RouteEntry>();
  };
  table_.set_entries(id, entries_under(applied_));
  table_.set_pending_subnets(
      id, is_pending ? expected_subnets(id, found->second) : std::vector<Prefix>());
  for (ClientRoutes& routes : client_routes_) {
    std::vector<RouteEntry> entries = entries_under(routes.settings().policy);
    std::erase_if(entries, [](const RouteEntry& entry) { return !entry.is_accepted; });
    routes.table().set_entries(id, entries);
    std::vector<Prefix> pending;
    if (is_pending)
      pending = expected_ranges(trust_, routes.settings().policy.accept, id, found->second);
    routes.table().set_pending_subnets(id, std::move(pending));
  }
}

std::vector<RouteEntry> RouteSelector::evaluate_routes(const RoutePolicy& policy,
                                                       const PeerRecord& router) const {
  const auto selects_router = [&](const AcceptRule& rule) { return selects(rule, router); };
  std::vector<RouteEntry> out;
  for (const Prefix& range : advertised_by(router.id)) {
    const LocalRange* conflict = policy.find_conflict(range);
    out.push_back({range, router.id, policy.accepts(range, selects_router),
                   conflict ? std::optional(*conflict) : std::nullopt});
  }
  return out;
}

std::vector<Prefix> RouteSelector::expected_subnets(const Id& id,
                                                    const records::RecordPtr& record) const {
  std::vector<Prefix> out = expected_ranges(trust_, policy_.accept, id, record);
  std::erase_if(
      out, [&](const Prefix& range) { return is_exit(range) || applied_.find_conflict(range); });
  return out;
}

void RouteSelector::publish_changes(Instant now) {
  const auto is_online = [&](const Id& router) {
    const Peer* peer = directory_.find(router);
    return (peer && peer->is_online()) || registered_->is_registered(router);
  };
  // The host never sees the clients' tables. The forwarding threads need to know their ranges.
  for (ClientRoutes& routes : client_routes_) {
    const RouteTable::Changes changes = routes.table().commit(is_online);
    for (const Prefix& range : changes.ranges) out_.range_changed(range);
    if (!next_health_check_ && !routes.table().redundant_ranges().empty()) next_health_check_ = now;
  }
  const RouteTable::Changes changes = table_.commit(is_online);
  if (!changes.has_any) return;
  for (const Prefix& range : changes.ranges) out_.range_changed(range);
  // The packet filter must tell a public subnet from the internet, and knows the exit nodes. No
  // other route concerns it.
  if (changes.has_public_entries) out_.forwarding_changed();
  if (!next_health_check_ && !table_.redundant_ranges().empty()) next_health_check_ = now;
  emit(RoutesChanged{});
}

void RouteSelector::check_routers(Instant now) {
  next_health_check_.reset();
  for (ClientRoutes& routes : client_routes_) replace_failed_routers(now, routes.table());
  for (const Prefix& range : replace_failed_routers(now, table_)) {
    out_.range_changed(range);
    emit(RoutesChanged{});
  }
}

// Returns the ranges that have a new router.
std::vector<Prefix> RouteSelector::replace_failed_routers(Instant now, RouteTable& table) {
  std::vector<Prefix> out;
  for (const Prefix& range : table.redundant_ranges()) {
    const Routers& routers = table.ranges().at(range);
    next_health_check_ = now + RouterMonitor::kInterval;
    const Peer* next = directory_.find(monitor_.choose(now, range, routers.current, routers.all));
    if (!next || next->record.id == routers.current) continue;
    table.set_current(range, next->record.id);
    out.push_back(range);
  }
  return out;
}

}  // namespace ginnel::node

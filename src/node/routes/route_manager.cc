#include "node/routes/route_manager.h"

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
  const bool is_tag = rule.via.find('=') != std::string::npos;
  return is_tag ? directory::tag_key(rule.via) : directory::name_key(rule.via);
}

}  // namespace

void RouteManager::set_policy(Instant now, RoutePolicy policy) {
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

std::vector<Id> RouteManager::unknown_routers(const std::optional<Prefix>& range) const {
  std::vector<Id> out;
  for (const auto& [id, record] : advertisements_) {
    if (id == self_.id || directory_.find(id)) continue;
    const std::vector<Prefix>& routes = advertisement_in(record).routes;
    if (range ? std::ranges::count(routes, *range) > 0 : !routes.empty()) out.push_back(id);
  }
  return out;
}

std::optional<LocalRange> RouteManager::find_conflict(const Prefix& range) const {
  const RoutePolicy policy = effective_policy();
  const LocalRange* conflict = policy.find_conflict(range);
  return conflict ? std::optional(*conflict) : std::nullopt;
}

bool RouteManager::selects(const AcceptRule& rule, const Id& node) const {
  const Peer* peer = directory_.find(node);
  if (!peer) return false;
  if (const auto id = Id::parse(rule.via)) return peer->record.has_id(*id);
  if (const auto holder = names_->holder_of(rule.via)) return holder->id == node;
  return has_tag(peer->record.tags, rule.via);
}

bool RouteManager::is_reported_online(const WgClientList::Client& client) const {
  const auto found = advertisements_.find(client.gateway);
  return found != advertisements_.end() &&
         std::ranges::count(advertisement_in(found->second).online_clients, client.id) > 0;
}

// --- Lookup

std::optional<Id> RouteManager::next_hop(Instant now, const Address& destination) {
  const Routers* routers = table_.find(destination);
  if (!routers) return std::nullopt;
  if (routers->all.size() > 1) monitor_.record_use(now, routers->current);
  return routers->current;
}

bool RouteManager::is_allowed_source(const Id& node, const Address& source) const {
  const Routers* routers = table_.find(source);
  return routers && std::ranges::count(routers->all, node) > 0;
}

// --- Node events

void RouteManager::schedule_reconcile(Instant now) {
  if (advertisements_.empty() && table_.empty() && policy_.advertised.empty() &&
      wg_clients_.recorded().empty())
    return;
  next_reconcile_ =
      earlier(next_reconcile_, std::max(now, kReconcileLimit.next_allowed(reconcile_bucket_)));
}

void RouteManager::handle_allowlist_changed(Instant now) {
  mark_all_stale();
  schedule_reconcile(now);
}

void RouteManager::handle_records(Instant now, const RecordChanges& changes) {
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
void RouteManager::load_advertisement(const Id& id) {
  const auto matters = [&](const records::RecordPtr& record) {
    return id == self_.id || directory_.find(id) || !expected_subnets(id, record).empty();
  };
  if (const auto before = advertisements_.extract(id); before && matters(before.mapped()))
    stale_.insert(id);
  const records::RecordPtr record = trust_.authority().current<records::Routes>(id);
  if (!record) return;
  advertisements_[id] = record;
  if (matters(record)) stale_.insert(id);
}

// The watches follow from the rules and the admins' records, so no member can add itself to them.
void RouteManager::load_all_advertisements(Instant now) {
  mark_all_stale();
  advertisements_.clear();
  const records::RecordSet& set = trust_.authority().set();
  for (const records::RecordPtr& record : set.select(records::kind_of<records::Routes>())) {
    const records::RecordSet::Entry& entry = *set.find(record->hash);
    if (entry.audience != records::Audience::kNobody)
      load_advertisement(entry.author->provenance.id);
  }
  std::set<directory::Key> keys;
  for (const AcceptRule& rule : policy_.accept) keys.insert(router_key(rule));
  for (const WgClientList::Client& client : wg_clients_.recorded())
    keys.insert(directory::id_key(client.gateway));
  directory_service_->set_routers(now, std::move(keys));
}

void RouteManager::mark_all_stale() {
  for (const auto& [id, record] : advertisements_) stale_.insert(id);
}

void RouteManager::mark_changed_peers_stale() {
  for (const Id& id : out_.take_changed_peers()) {
    if (advertisements_.contains(id)) stale_.insert(id);
  }
}

// A router can gain or lose a name without any change to its own entry, as when a WireGuard client
// takes the name, or the policy starts to require an approval for it.
void RouteManager::mark_name_holders_stale() {
  for (const AcceptRule& rule : policy_.accept) {
    const Id holder = names_->holder_of(rule.via).value_or(NameHolder()).id;
    const Id before = std::exchange(holders_[rule.via], holder);
    if (before != holder) stale_.insert({before, holder});
  }
}

// A node without routes or online WireGuard clients signs nothing.
void RouteManager::advertise(Instant now) {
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

void RouteManager::handle_timeout(Instant now) {
  mark_changed_peers_stale();
  if (!stale_.empty()) schedule_reconcile(now);
  if (const auto end = wg_clients_.next_end(); end && *end <= wall(now)) reconcile(now);
  if (next_reconcile_ && *next_reconcile_ <= now) reconcile(now);
  if (next_health_check_ && *next_health_check_ <= now) check_routers(now);
}

// --- Reconciliation

void RouteManager::reconcile(Instant now) {
  kReconcileLimit.try_consume(now, reconcile_bucket_);
  wg_clients_.reconcile(now);
  advertise(now);
  // Compatibility with 0.3: its nodes find routers and gateways only by this flag.
  directory_service_->set_global(
      now, DirectoryService::GlobalRole::kRouter,
      !policy_.advertised.empty() || !wg_clients_.served_addresses().empty());
  next_reconcile_.reset();
  if (!wg_clients_.served_addresses().empty()) next_reconcile_ = now + kReconcileInterval;
  update_local_state();
  mark_changed_peers_stale();
  mark_name_holders_stale();
  for (const Id& id : std::exchange(stale_, {})) update_router(id);
  publish_changes(now);
}

RoutePolicy RouteManager::effective_policy() const {
  RoutePolicy out = policy_;
  for (const Prefix& range : local_endpoints_.overlay())
    out.local.push_back({range, "for the overlay"});
  for (const Prefix& range : out.advertised) out.local.push_back({range, "as its own route"});
  for (const Prefix& range : sessions_.wg_client_prefixes()) {
    out.local.push_back({range, "for a WireGuard client"});
  }
  return out;
}

void RouteManager::update_local_state() {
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

void RouteManager::update_router(const Id& id) {
  std::vector<RouteEntry> entries;
  std::vector<Prefix> pending;
  const auto found = advertisements_.find(id);
  if (found != advertisements_.end() && id != self_.id) {
    if (!admission_->verify(id) || !directory_.find(id)) {
      pending = expected_subnets(id, found->second);
    } else if (admission_->is_allowed(id)) {
      entries = evaluate_routes(id, found->second);
    }
  }
  table_.set_entries(id, entries);
  table_.set_pending_subnets(id, std::move(pending));
}

std::vector<RouteEntry> RouteManager::evaluate_routes(const Id& id,
                                                      const records::RecordPtr& record) const {
  const auto selects_router = [&](const AcceptRule& rule) { return selects(rule, id); };
  std::vector<RouteEntry> out;
  for (const Prefix& range : advertisement_in(record).routes) {
    const LocalRange* conflict = applied_.find_conflict(range);
    out.push_back({range, id, applied_.accepts(range, selects_router),
                   conflict ? std::optional(*conflict) : std::nullopt});
  }
  return out;
}

// The subnets that a rule would accept, judging by the certificate in the record. No pin confirms
// that certificate, so a rule that selects by name or tag needs an explicit range.
std::vector<Prefix> RouteManager::expected_subnets(const Id& id,
                                                   const records::RecordPtr& record) const {
  std::optional<PeerRecord> router;
  const auto would_select = [&](const AcceptRule& rule) {
    if (const auto via = Id::parse(rule.via)) return *via == id;
    if (!rule.range) return false;
    if (!router)
      router =
          trust_.describe(*records::parse_certificate(record->as<records::Routes>().certificate));
    return router->name == rule.via || has_tag(router->tags, rule.via);
  };
  std::vector<Prefix> out;
  for (const Prefix& range : advertisement_in(record).routes) {
    const auto would_accept = [&](const AcceptRule& rule) {
      return rule.applies_to(range) && would_select(rule);
    };
    if (is_exit(range) || applied_.find_conflict(range)) continue;
    if (std::ranges::any_of(policy_.accept, would_accept)) out.push_back(range);
  }
  return out;
}

void RouteManager::publish_changes(Instant now) {
  const RouteTable::Changes changes = table_.commit([&](const Id& router) {
    const Peer* peer = directory_.find(router);
    return (peer && peer->is_online()) || registered_->is_registered(router);
  });
  if (!changes.has_any) return;
  for (const Prefix& range : changes.ranges) out_.range_changed(range);
  // The packet filter must tell a public subnet from the internet, and knows the exit nodes. No
  // other route concerns it.
  if (changes.has_public_entries) out_.forwarding_changed();
  if (!next_health_check_ && !table_.redundant_ranges().empty()) next_health_check_ = now;
  emit(RoutesChanged{});
}

void RouteManager::check_routers(Instant now) {
  next_health_check_.reset();
  for (const Prefix& range : table_.redundant_ranges()) {
    const Routers& routers = table_.ranges().at(range);
    next_health_check_ = now + RouterMonitor::kInterval;
    const Peer* next = directory_.find(monitor_.choose(now, range, routers.current, routers.all));
    if (!next || next->record.id == routers.current) continue;
    table_.set_current(range, next->record.id);
    out_.range_changed(range);
    emit(RoutesChanged{});
  }
}

}  // namespace ginnel::node

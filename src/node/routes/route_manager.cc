#include "node/routes/route_manager.h"

namespace ginnel::node {
namespace {

// Reconciliation is rate-limited because it visits every advertisement and, on a hub, sends changes
// to every node.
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

std::vector<RouteEntry> only_accepted(std::vector<RouteEntry> entries) {
  std::erase_if(entries, [](const RouteEntry& entry) { return !entry.is_accepted; });
  return entries;
}

}  // namespace

void RouteManager::set_policy(Instant now, RoutePolicy policy) {
  if (policy == policy_) return;
  const bool has_new_rules = policy.accept != policy_.accept;
  policy_ = std::move(policy);
  if (has_new_rules) update_all_routers(now);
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

const Routers* RouteManager::routers_of(const Address& address) const {
  for (const std::uint8_t length : lengths_) {
    if (address.is_v4() && length < kAllIpv4.length) break;
    const auto found = ranges_.find(Prefix::make(address, length));
    if (found != ranges_.end()) return found->second.all.empty() ? nullptr : &found->second;
  }
  return nullptr;
}

std::optional<Id> RouteManager::next_hop(Instant now, const Address& destination) {
  const Routers* routers = routers_of(destination);
  if (!routers) return std::nullopt;
  if (routers->all.size() > 1) monitor_.record_use(now, routers->current);
  return routers->current;
}

bool RouteManager::is_allowed_source(const Id& node, const Address& source) const {
  const Routers* routers = routers_of(source);
  return routers && std::ranges::count(routers->all, node) > 0;
}

// --- Node events

void RouteManager::schedule_reconcile(Instant now) {
  if (advertisements_.empty() && ranges_.empty() && entries_.empty() && pending_subnets_.empty() &&
      policy_.advertised.empty() && wg_clients_.recorded().empty())
    return;
  next_reconcile_ =
      earlier(next_reconcile_, std::max(now, kReconcileLimit.next_allowed(reconcile_bucket_)));
}

void RouteManager::handle_records(Instant now, const RecordChanges& changes) {
  if (changes.affects_trust) {
    update_all_routers(now);
    return schedule_reconcile(now);
  }
  const records::Authority& authority = trust_.authority();
  for (const records::RecordPtr& record : changes.records) {
    if (!record->get_if<records::Routes>()) continue;
    // An erased record has no entry that would tell its signer's role.
    for (const Id& id : {authority.peer_id(record->signer), authority.hub_id(record->signer)}) {
      if (update_router(id)) schedule_reconcile(now);
    }
  }
}

// Returns false if the router's record cannot affect this node's routes.
bool RouteManager::update_router(const Id& id) {
  const bool was_expected = expected_.erase(id) > 0;
  advertisements_.erase(id);
  if (const records::RecordPtr record = trust_.authority().current<records::Routes>(id)) {
    advertisements_[id] = record;
    if (auto subnets = expected_subnets(id, record); !subnets.empty())
      expected_[id] = std::move(subnets);
  }
  return was_expected || expected_.contains(id) || id == self_.id || directory_.find(id);
}

// The watches follow from the rules and the admins' records, so no member can add itself to them.
void RouteManager::update_all_routers(Instant now) {
  advertisements_.clear();
  expected_.clear();
  const records::RecordSet& set = trust_.authority().set();
  for (const records::RecordPtr& record : set.select(records::kind_of<records::Routes>())) {
    const records::RecordSet::Entry& entry = *set.find(record->hash);
    if (entry.audience != records::Audience::kNobody) update_router(entry.author->provenance.id);
  }
  std::set<directory::Key> keys;
  for (const AcceptRule& rule : policy_.accept) keys.insert(router_key(rule));
  for (const WgClientList::Client& client : wg_clients_.recorded())
    keys.insert(directory::id_key(client.gateway));
  directory_service_->set_routers(now, std::move(keys));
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
    if (!is_exit(range) && std::ranges::any_of(policy_.accept, would_accept)) out.push_back(range);
  }
  return out;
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
  const RoutePolicy policy = effective_policy();
  const auto entries_before = std::exchange(entries_, evaluate_routes(policy));
  const auto ranges_before = std::exchange(ranges_, build_ranges(policy));
  const auto pending_before = std::exchange(pending_subnets_, find_pending_subnets(policy));
  if (entries_before == entries_ && ranges_before == ranges_ && pending_before == pending_subnets_)
    return;
  lengths_.clear();
  for (const auto& [range, routers] : ranges_) lengths_.insert(range.length);
  if (!next_health_check_) next_health_check_ = now;
  if (ranges_before != ranges_ || only_accepted(entries_before) != only_accepted(entries_))
    out_.forwarding_changed();
  emit(RoutesChanged{});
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

std::vector<RouteEntry> RouteManager::evaluate_routes(const RoutePolicy& policy) const {
  std::vector<RouteEntry> out;
  for (const auto& [id, record] : advertisements_) {
    if (!admission_->verify(id) || !directory_.find(id) || !admission_->is_allowed(id)) continue;
    const auto selects_router = [this, router = id](const AcceptRule& rule) {
      return selects(rule, router);
    };
    for (const Prefix& range : advertisement_in(record).routes) {
      const LocalRange* conflict = policy.find_conflict(range);
      out.push_back({range, id, policy.accepts(range, selects_router),
                     conflict ? std::optional(*conflict) : std::nullopt});
    }
  }
  return out;
}

std::set<Prefix> RouteManager::find_pending_subnets(const RoutePolicy& policy) const {
  std::set<Prefix> out;
  for (const auto& [id, subnets] : expected_) {
    if (id == self_.id || directory_.find(id)) continue;
    for (const Prefix& range : subnets) {
      if (!policy.find_conflict(range)) out.insert(range);
    }
  }
  return out;
}

std::map<Prefix, Routers> RouteManager::build_ranges(const RoutePolicy& policy) const {
  std::map<Prefix, Routers> out;
  for (const RouteEntry& entry : entries_) {
    if (entry.is_accepted && !entry.conflict) out[entry.range].all.push_back(entry.router);
  }
  std::vector<Prefix> routed;
  for (auto& [range, routers] : out) {
    routers.current = select_router(range, routers.all);
    routed.push_back(range);
  }
  for (const LocalRange& local : policy.local) {
    if (any_covers(routed, local.range)) out[local.range] = {};
  }
  for (const auto& [name, client] : wg_clients_.clients().all()) {
    if (client.gateway == self_.id) continue;
    for (const Address& address : client.addresses) {
      out[Prefix::host(address)] = {{client.gateway}, client.gateway};
    }
  }
  return out;
}

// Keeps the current router, since switching breaks masqueraded connections.
Id RouteManager::select_router(const Prefix& range, const std::vector<Id>& routers) const {
  const auto before = ranges_.find(range);
  if (before != ranges_.end() && std::ranges::count(routers, before->second.current) > 0) {
    return before->second.current;
  }
  return *std::ranges::max_element(routers, {}, [&](const Id& router) {
    return directory_.find(router)->is_online() || registered_->is_registered(router);
  });
}

void RouteManager::check_routers(Instant now) {
  next_health_check_.reset();
  for (auto& [range, routers] : ranges_) {
    if (routers.all.size() < 2) continue;
    next_health_check_ = now + RouterMonitor::kInterval;
    const Peer* next = directory_.find(monitor_.choose(now, range, routers.current, routers.all));
    if (!next || next->record.id == routers.current) continue;
    routers.current = next->record.id;
    out_.paths_changed();
    emit(RoutesChanged{});
  }
}

}  // namespace ginnel::node

#include "node/routes/route_manager.h"

namespace ginnel::node {
namespace {

// Reconciliation is rate-limited because it visits every advertisement and, on a hub, sends changes
// to every node.
constexpr TokenBucket kReconcileLimit{16, 250ms};
// Polling interval while there are local WireGuard clients or unsent advertisements.
constexpr Nanoseconds kReconcileInterval = 1s;

// Names and addresses of revoked nodes. Applications and firewalls may still trust them, so only a
// hub may assign them to a WireGuard client.
class RevokedMembers {
 public:
  RevokedMembers(const MemberRegistry& registry, const crypto::NetworkPublic& network) {
    for (const auto& [id, entry] : registry.entries()) {
      if (entry.revoked_seconds == 0 || entry.is_wg_client) continue;
      names_.insert(entry.name);
      addresses_.insert(wire::overlay_ipv6(network, id));
      if (entry.ipv4) addresses_.insert(*entry.ipv4);
    }
  }
  bool conflicts_with(const KnownWgClient& client) const {
    const auto is_revoked = [&](const Address& address) { return addresses_.contains(address); };
    return !client.via.is_hub() &&
           (names_.contains(client.name) || std::ranges::any_of(client.addresses, is_revoked));
  }

 private:
  std::set<std::string> names_;
  std::set<Address> addresses_;
};

}  // namespace

void RouteManager::start(Instant now, ConstBytes stored) {
  advertiser_.table().read(stored, trust_.network());
  reconcile_clients(now);
  schedule_reconcile(now);
}

void RouteManager::set_policy(Instant now, RoutePolicy policy) {
  if (policy == policy_) return;
  policy_ = std::move(policy);
  out_.forwarding_changed();
  reconcile(now);
}

std::optional<LocalRange> RouteManager::find_conflict(const Prefix& range) const {
  const RoutePolicy policy = effective_policy();
  const LocalRange* conflict = policy.find_conflict(range);
  return conflict ? std::optional(*conflict) : std::nullopt;
}

bool RouteManager::matches_selector(std::string_view selector, const Id& node) const {
  const Peer* peer = directory_.find(node);
  const auto id = Id::parse(selector);
  return peer &&
         ((id && peer->record.has_id(*id)) ||
          ginnel::matches_selector(selector, peer->record.name, trust_.tags_of(peer->record)));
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
  if (advertiser_.table().version() == 0 && sessions_.wg_clients().empty() &&
      !client_records_.has_records())
    return;
  next_reconcile_ =
      earlier(next_reconcile_, std::max(now, kReconcileLimit.next_allowed(reconcile_bucket_)));
}

void RouteManager::handle_advertisement(Instant now, Session& session, ConstBytes body) {
  const auto advertisement = wire::parse_route_advertisement(body);
  if (!advertisement) return;
  const bool has_lost_records = advertisement->identity == self_.identity_key &&
                                advertisement->wg_clients_version > client_records_.version();
  if (has_lost_records && admission_->consume_signature_budget(now, session) &&
      wire::verify_route_advertisement(*advertisement, trust_.network())) {
    client_records_.recover(*advertisement);
  }
  advertiser_.handle_advertisement(now, session, *advertisement);
  schedule_reconcile(now);
}

void RouteManager::remove_node(const Id& revoked) {
  advertiser_.table().erase_if([&](const Id& node) { return node == revoked; });
}

void RouteManager::handle_timeout(Instant now) {
  if (next_reconcile_ && *next_reconcile_ <= now) reconcile(now);
  if (next_health_check_ && *next_health_check_ <= now) check_routers(now);
}

// --- Reconciliation

void RouteManager::reconcile(Instant now) {
  kReconcileLimit.try_consume(now, reconcile_bucket_);
  client_records_.reconcile(now);
  const std::vector<wire::WgClient> own_clients = client_records_.advertised(now);
  advertiser_.publish(now, policy_.advertised, client_records_.version(), own_clients);
  const bool clients_changed = reconcile_clients(now);
  const bool is_done = advertiser_.flush(now) && own_clients.empty();
  next_reconcile_ = is_done ? std::nullopt : std::optional(now + kReconcileInterval);
  const RoutePolicy policy = effective_policy();
  const auto entries_before = std::exchange(entries_, evaluate_routes(policy));
  const auto ranges_before = std::exchange(ranges_, build_ranges(policy));
  const auto pending_before = std::exchange(pending_subnets_, find_pending_subnets(policy));
  if (!clients_changed && entries_before == entries_ && ranges_before == ranges_ &&
      pending_before == pending_subnets_)
    return;
  lengths_.clear();
  for (const auto& [range, routers] : ranges_) lengths_.insert(range.length);
  if (!next_health_check_) next_health_check_ = now;
  out_.forwarding_changed();
  emit(RoutesChanged{});
}

// A client must be inside the overlay, and must not share a name or address with a node or local
// client.
bool RouteManager::is_eligible(const KnownWgClient& client,
                               const std::vector<Prefix>& overlay) const {
  const bool is_local = client.via == self_.id;
  const auto is_free = [&](const Address& address) {
    return any_covers(overlay, Prefix::host(address)) && !trust_.pins().holder_of(address) &&
           (is_local || !local_clients_.find_by_address(address));
  };
  return advertiser_.is_member(client.via) && !trust_.pins().holder_of_name(client.name) &&
         (is_local || !local_clients_.has(client.name)) &&
         std::ranges::all_of(client.addresses, is_free);
}

// Returns true if the list changed.
bool RouteManager::reconcile_clients(Instant now) {
  const std::vector<Prefix> overlay = local_endpoints_.overlay();
  const RevokedMembers revoked(registry_, trust_.network());
  WgClientList wg_clients = advertiser_.table().grant([&](KnownWgClient& client) {
    return apply_hub_decisions(client, client.via, trust_, registry_) &&
           is_eligible(client, overlay) && !revoked.conflicts_with(client) &&
           !reservations_.conflicts_with(client);
  });
  if (config_.hub) reservations_.update(now, wg_clients_, wg_clients);
  std::swap(wg_clients, wg_clients_);
  return wg_clients.all() != wg_clients_.all();
}

RoutePolicy RouteManager::effective_policy() const {
  RoutePolicy out = policy_;
  for (AcceptRule& rule : out.accept) {  // resolve Ids to current names
    const auto id = Id::parse(rule.via);
    if (!id) continue;
    const Peer* router = directory_.find_successor(*id);
    if (!router) router = directory_.find(*id);
    if (router) rule.via = router->record.name;
  }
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
  for (const auto& [id, entry] : advertiser_.table().entries()) {
    const Peer* peer = directory_.find(id);
    if (!peer || !admission_->is_allowed(id)) continue;
    for (const Prefix& range : entry.advertisement.routes) {
      const LocalRange* conflict = policy.find_conflict(range);
      out.push_back({range, id,
                     policy.accepts(range, peer->record.name, trust_.tags_of(peer->record)),
                     conflict ? std::optional(*conflict) : std::nullopt});
    }
  }
  return out;
}

// The router's name and tags are unknown, so a rule that selects by them needs an explicit range.
std::set<Prefix> RouteManager::find_pending_subnets(const RoutePolicy& policy) const {
  std::set<Prefix> out;
  for (const auto& [id, entry] : advertiser_.table().entries()) {
    if (id == self_.id || directory_.find(id)) continue;
    for (const AcceptRule& rule : policy_.accept) {
      const auto via = Id::parse(rule.via);
      if (rule.is_for_exit() || (via ? *via != id : !rule.range)) continue;
      for (const Prefix& range : entry.advertisement.routes) {
        if (rule.applies_to(range) && !policy.find_conflict(range)) out.insert(range);
      }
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
  for (const auto& [name, client] : wg_clients_.all()) {
    if (client.via == self_.id) continue;
    for (const Address& address : client.addresses) {
      out[Prefix::host(address)] = {{client.via}, client.via};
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
    const Peer* next = directory_.find(monitor_.choose(now, routers.current, routers.all));
    if (!next || next->record.id == routers.current) continue;
    routers.current = next->record.id;
    out_.forwarding_changed();
    emit(RoutesChanged{});
  }
}

}  // namespace ginnel::node

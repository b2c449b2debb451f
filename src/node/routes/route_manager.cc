#include "node/routes/route_manager.h"
#include "proto/records/codec.h"
#include "proto/records/registry.h"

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

records::Hash claim_of(const KnownWgClient& client) {
  return records::hash_of(records::encode(client.via, client.name, client.addresses));
}

// Names and addresses of revoked nodes. Applications and firewalls may still trust them, so only a
// hub may assign them to a WireGuard client.
class RevokedMembers {
 public:
  explicit RevokedMembers(const records::Authority& authority) {
    for (const records::RecordPtr& record : authority.all<records::Revocation>()) {
      const auto member =
          records::Registry(authority, {}).find(record->as<records::Revocation>().id);
      if (!member) continue;
      names_.insert(member->name);
      addresses_.insert({member->membership.grant().ipv4, member->membership.ipv6()});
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

void RouteManager::start(Instant now) {
  refresh(now);
  reconcile_clients(now);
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

bool RouteManager::selects(const AcceptRule& rule, const Id& node) const {
  const Peer* peer = directory_.find(node);
  const auto id = Id::parse(rule.via);
  return peer &&
         ((id && peer->record.has_id(*id)) ||
          rule.selects(peer->record.name, peer->record.is_name_approved, peer->record.tags));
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
      wg_clients_.all().empty() && policy_.advertised.empty() && sessions_.wg_clients().empty() &&
      !client_records_.has_records())
    return;
  next_reconcile_ =
      earlier(next_reconcile_, std::max(now, kReconcileLimit.next_allowed(reconcile_bucket_)));
}

void RouteManager::refresh(Instant now) {
  const records::Authority& authority = trust_.authority();
  advertisements_.clear();
  for (const records::RecordPtr& record : authority.all<records::Routes>()) {
    const records::Provenance from =
        records::parse_certificate(record->as<records::Routes>().certificate)->provenance();
    if (from.id == self_.id) client_records_.recover(advertisement_in(record));
    if (authority.check(from) == records::Verdict::kValid) advertisements_[from.id] = record;
  }
  schedule_reconcile(now);
}

// A node without routes or WireGuard clients signs nothing.
void RouteManager::advertise(Instant now, std::vector<wire::WgClient> clients) {
  const wire::RouteAdvertisement next{policy_.advertised, client_records_.version(),
                                      std::move(clients)};
  const records::RecordPtr last = trust_.authority().current<records::Routes>(self_.id);
  const bool is_same = next == (last ? advertisement_in(last) : wire::RouteAdvertisement());
  // The record expires with the certificate in it.
  if (is_same && (!last || self_.chain == last->as<records::Routes>().certificate)) return;
  if (auto record = records_.sign(now, self_.id, records::Routes{to_vector(self_.chain), next}))
    advertisements_[self_.id] = record;
}

void RouteManager::handle_timeout(Instant now) {
  if (next_client_end_ && *next_client_end_ <= wall(now)) reconcile(now);
  if (next_reconcile_ && *next_reconcile_ <= now) reconcile(now);
  if (next_health_check_ && *next_health_check_ <= now) check_routers(now);
}

// --- Reconciliation

void RouteManager::reconcile(Instant now) {
  kReconcileLimit.try_consume(now, reconcile_bucket_);
  client_records_.reconcile(now);
  const std::vector<wire::WgClient> own_clients = client_records_.advertised(now);
  advertise(now, own_clients);
  const bool clients_changed = reconcile_clients(now);
  next_reconcile_ = own_clients.empty() ? std::nullopt : std::optional(now + kReconcileInterval);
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
  return !trust_.pins().holder_of_name(client.name) &&
         (is_local || !local_clients_.has(client.name)) &&
         std::ranges::all_of(client.addresses, is_free);
}

// A gateway can impersonate its clients, so they have only its own tags and those from an admin.
std::vector<KnownWgClient> RouteManager::client_candidates() const {
  const records::Authority& authority = trust_.authority();
  const std::vector<Prefix> overlay = local_endpoints_.overlay();
  std::vector<KnownWgClient> out;
  for (const auto& [gateway, record] : advertisements_) {
    if (advertisement_in(record).wg_clients.empty()) continue;
    const records::Certificate certificate =
        *records::parse_certificate(record->as<records::Routes>().certificate);
    if (certificate.terms().is_ephemeral && !trust_.pins().contains(gateway)) continue;
    const NodeTags gateway_tags = authority.tags_of(certificate);
    const auto exceeds_gateway = [&](const auto& tag) {
      return std::ranges::count(gateway_tags, tag) == 0;
    };
    for (const wire::WgClient& advertised : advertisement_in(record).wg_clients) {
      const Id id = advertised.id(trust_.network(), gateway);
      KnownWgClient client{advertised, gateway, authority.assigned_name(id) == advertised.name};
      if (is_revoked(client, gateway, authority) || !is_eligible(client, overlay)) continue;
      client.end =
          std::min(end_of(client, gateway, trust_), trust_.end_of(certificate.provenance()));
      std::erase_if(client.tags, exceeds_gateway);
      client.tags = authority.retag(id, client.tags);
      if (!gateway.is_hub()) std::erase_if(client.tags, exceeds_gateway);
      out.push_back(std::move(client));
    }
  }
  return out;
}

// The first claim to a name or address keeps it. A new node cannot tell which one that was, and
// does not know the offline members, so it needs a hub's grant. Returns true if the list changed.
bool RouteManager::reconcile_clients(Instant now) {
  std::multiset<records::Hash> grants;
  for (const records::RecordPtr& record : trust_.authority().all<records::ClientGrants>()) {
    const std::vector<records::Hash>& claims = record->as<records::ClientGrants>().claims;
    grants.merge(std::set(claims.begin(), claims.end()));
  }
  std::vector<KnownWgClient> candidates = client_candidates();
  std::erase_if(candidates, [&](const KnownWgClient& client) { return client.end <= wall(now); });
  next_client_end_.reset();
  for (const KnownWgClient& client : candidates) {
    if (client.end < next_client_end_.value_or(records::end_of({}))) next_client_end_ = client.end;
  }
  std::ranges::stable_sort(candidates, std::greater(), [&](const KnownWgClient& client) {
    const KnownWgClient* holder = wg_clients_.find(client.name);
    return std::pair(holder && holder->via == client.via && holder->addresses == client.addresses,
                     grants.count(claim_of(client)));
  });
  const RevokedMembers revoked(trust_.authority());
  const records::Registry registry(trust_.authority(), self_.identity_key);
  std::set<std::string> ended_names;
  if (config_.hub && !candidates.empty()) {
    for (const wire::WgClient& client : registry.ended_clients(wall(now)))
      ended_names.insert(client.name);
  }
  WgClientList list;
  for (const KnownWgClient& client : candidates) {
    // A client that has ended keeps its name.
    if (!client.is_approved && !grants.contains(claim_of(client)) &&
        ended_names.contains(client.name))
      continue;
    if (config_.hub ? !revoked.conflicts_with(client) && !reservations_.conflicts_with(client)
                    : grants.contains(claim_of(client)))
      list.add(client);
  }
  if (config_.hub) {
    reservations_.update(now, wg_clients_, list);
    records::ClientGrants own;
    for (const auto& [name, client] : list.all()) {
      if (own.claims.size() < records::ClientGrants::kClaimsMax)
        own.claims.push_back(claim_of(client));
    }
    const records::RecordPtr last = trust_.authority().current<records::ClientGrants>(self_.id);
    if (last ? last->as<records::ClientGrants>().claims != own.claims : !own.claims.empty())
      records_.sign(now, self_.id, std::move(own));
  }
  std::swap(list, wg_clients_);
  return list.all() != wg_clients_.all();
}

RoutePolicy RouteManager::effective_policy() const {
  RoutePolicy out = policy_;
  for (AcceptRule& rule : out.accept) {  // resolve Ids to current names
    const auto id = Id::parse(rule.via);
    if (!id) continue;
    const Peer* router = directory_.find_successor(*id);
    if (!router) router = directory_.find(*id);
    if (router) rule.via = router->record.name;
    rule.needs_approval = false;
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
  for (const auto& [id, record] : advertisements_) {
    const Peer* peer = admission_->verify(id) ? directory_.find(id) : nullptr;
    if (!peer || !admission_->is_allowed(id)) continue;
    for (const Prefix& range : advertisement_in(record).routes) {
      const LocalRange* conflict = policy.find_conflict(range);
      out.push_back({range, id,
                     policy.accepts(range, peer->record.name, peer->record.tags,
                                    peer->record.is_name_approved),
                     conflict ? std::optional(*conflict) : std::nullopt});
    }
  }
  return out;
}

// The router's name and tags are unknown, so a rule that selects by them needs an explicit range.
std::set<Prefix> RouteManager::find_pending_subnets(const RoutePolicy& policy) const {
  std::set<Prefix> out;
  for (const auto& [id, record] : advertisements_) {
    if (id == self_.id || directory_.find(id)) continue;
    for (const AcceptRule& rule : policy_.accept) {
      const auto via = Id::parse(rule.via);
      if (rule.is_for_exit() || (via ? *via != id : !rule.range)) continue;
      for (const Prefix& range : advertisement_in(record).routes) {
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
    const Peer* next = directory_.find(monitor_.choose(now, range, routers.current, routers.all));
    if (!next || next->record.id == routers.current) continue;
    routers.current = next->record.id;
    out_.forwarding_changed();
    emit(RoutesChanged{});
  }
}

}  // namespace ginnel::node

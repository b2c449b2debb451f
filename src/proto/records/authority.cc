#include "proto/records/authority.h"

#include "proto/wire/identity.h"

namespace ginnel::records {
namespace {

Tenure apply_ownerships(std::vector<RecordPtr> changes, Tenure tenure) {
  std::ranges::stable_sort(changes, {}, &Record::version);
  for (const RecordPtr& change : changes) tenure = change->as<Ownership>().applied_to(tenure);
  return tenure;
}

// The records that can take access away; a confirmation does if it is of a replacement. Every node
// keeps each of them, or its version in a tombstone, so a count reveals a gap.
constexpr std::array kCountedKinds = {
    kind_of<Removal>(),   kind_of<Cancellation>(), kind_of<Confirmation>(), kind_of<Revocation>(),
    kind_of<Tagging>(),   kind_of<Naming>(),       kind_of<Ownership>(),    kind_of<Offboarding>(),
    kind_of<Rebinding>(), kind_of<Tombstones>()};

Checkpoint make_checkpoint(const std::vector<RecordPtr>& counted, const TombstoneIndex& tombstones,
                           const RecordPtr& policy) {
  std::map<Key, Watermark> marks;
  for (const RecordPtr& record : counted) {
    Watermark& mark = marks[record->signer];
    mark.version = std::max(mark.version, record->version);
    ++mark.count;
  }
  if (policy) marks[policy->signer].policy_version = policy->version;
  Checkpoint out;
  for (auto& [signer, mark] : marks) {
    mark.signer = wire::key_hash(signer);
    mark.count += tombstones.count_listed(mark);
    out.push_back(mark);
  }
  return out;
}

}  // namespace

// --- Derived state

// Requires rebuild_admins().
void Authority::rebuild() {
  confirmations_.clear();
  for (const RecordPtr& record : all<Confirmation>()) {
    if (tombstones_.replaces(*record)) continue;
    for (const Hash& enrollment : record->as<Confirmation>().enrollments) {
      RecordPtr& latest = confirmations_[enrollment];
      if (!latest || latest->time < record->time) latest = record;
    }
  }
  std::vector<Membership> hubs, successors;
  for (const RecordPtr& lease : set_.select(kind_of<Lease>())) {
    const auto membership = membership_of(lease);
    if (membership && membership->terms().role == Role::kHub) hubs.push_back(*membership);
    if (membership && !membership->terms().predecessors.empty()) successors.push_back(*membership);
  }
  rebuild_hubs(hubs);
  // A replaced node stays out even if its successor is revoked, or a stolen hub names a false
  // sponsor in the successor's lease. This therefore does not use check().
  replaced_.clear();
  for (const Membership& successor : successors) {
    const std::vector<Id>& former = successor.terms().predecessors;
    const Provenance from = successor.provenance();
    if (stands(*successor.invitation) && (is_hub(from.issuer) || confirmation_of(from.enrollment)))
      replaced_.insert(former.begin(), former.end());
  }
  update_level();
  update_audiences();
}

Level Authority::signed_level() const {
  Level out = kBaseLevel;
  for (const RecordPtr& record : all<NetworkLevel>())
    out = std::max(out, record->as<NetworkLevel>().level);
  return out;
}

// Removing the key that raised the level can void that record, while another admin's policy still
// needs the level. Nodes that would drop that policy must then stay excluded.
void Authority::update_level() {
  level_ = signed_level();
  for (const std::size_t kind : {kind_of<Policy>(), kind_of<PendingPolicy>()}) {
    if (const RecordPtr setting = current_setting(kind))
      level_ = std::max(level_, required_level(setting->body));
  }
}

// The others are void, or are policies that a readable one has superseded.
std::vector<RecordPtr> Authority::unreadable_records() const {
  std::vector<RecordPtr> out = set_.select(kind_of<Opaque>());
  std::erase_if(out, [&](const RecordPtr& record) {
    return set_.find(record->hash)->audience != Audience::kEveryone;
  });
  return out;
}

void Authority::rebuild_admins() {
  admins_.clear();
  for (const RecordPtr& record : all<Appointment>()) {
    const Key& key = record->as<Appointment>().admin;
    admins_[key].appointment = current<Appointment>(key);
  }
  for (const RecordPtr& record : all<Removal>()) {
    const Removal& removal = record->as<Removal>();
    if (record != current<Removal>(removal.admin)) continue;
    Admin& admin = admins_[removal.admin];
    admin.removal = record;
    for (const Hash& part : removal.kept) {
      const std::vector<Hash>& hashes = set_.get(part)->as<KeptRecords>().hashes;
      admin.kept.insert(hashes.begin(), hashes.end());
    }
  }
  std::vector<RecordPtr> standing;
  for (const auto& [hash, entry] : set_.entries()) {
    if (entry.record->is_administrative() && stands(*entry.record))
      standing.push_back(entry.record);
  }
  tombstones_ = TombstoneIndex(std::move(standing));
}

// Starts with the hubs that an admin has appointed or confirmed, and adds each hub that one of them
// has leased to, until no more follow. Two hubs that a thief has enrolled thus cannot keep each
// other in good standing. The expiry and sponsor of a lease do not matter here, or a stolen hub
// could exclude the hubs that it has enrolled by replacing their leases.
void Authority::rebuild_hubs(const std::vector<Membership>& candidates) {
  hubs_.clear();
  hub_enrollments_.clear();
  for (bool has_grown = true; std::exchange(has_grown, false);) {
    for (const Membership& candidate : candidates) {
      const Provenance from = candidate.provenance();
      const bool is_confirmed = confirmations_.contains(from.enrollment) &&
                                (from.issuer == from.id || is_or_was_hub(from.issuer));
      const bool is_appointed =
          from.is_direct || is_confirmed || (from.issuer != from.id && is_hub(from.issuer));
      if (!is_appointed || check_chain(from) != Verdict::kValid) continue;
      hubs_.emplace(from.id, candidate);
      has_grown |= hub_enrollments_.insert(from.enrollment).second;
    }
  }
}

// --- Keys and members

const Appointment* Authority::admin_key_of(const Id& node) const {
  for (const auto& [key, admin] : admins_) {
    if (!admin.removal && admin.appointment->as<Appointment>().holder == node)
      return &admin.appointment->as<Appointment>();
  }
  return nullptr;
}

Audience Authority::scope_of(const Id& node) const {
  const bool has_history = !uses_shared_secret_ && (node.is_hub() || admin_key_of(node));
  return has_history ? Audience::kHistory : Audience::kViaHubs;
}

bool Authority::is_admin(const Key& key) const {
  const auto admin = admins_.find(key);
  return admin != admins_.end() && !admin->second.removal;
}

bool Authority::is_void(const Key& key, const Hash& record) const {
  const auto admin = admins_.find(key);
  return admin != admins_.end() && admin->second.removal && !admin->second.kept.contains(record);
}

Id Authority::hub_id(const Key& identity) const {
  return wire::derive_id(network_, Role::kHub, identity);
}

Id Authority::peer_id(const Key& identity) const {
  return wire::derive_id(network_, Role::kPeer, identity);
}

std::optional<Membership> Authority::membership_of(const RecordPtr& lease) const {
  const RecordPtr invitation = set_.get(lease->as<Lease>().enrollment.invitation);
  const auto admin = invitation ? admins_.find(invitation->signer) : admins_.end();
  if (admin == admins_.end()) return std::nullopt;
  return Membership::from(std::array{admin->second.appointment, invitation, lease});
}

std::set<Hash> Authority::enrollments_of(const Hash& invitation) const {
  std::set<Hash> out;
  for (const RecordPtr& lease : set_.leases_under(invitation))
    out.insert(hash_of(lease->as<Lease>().enrollment));
  return out;
}

bool Authority::verify_signatures(const Membership& membership) const {
  const auto is_genuine = [&](const RecordPtr& record) {
    return set_.find(record->hash) || record->has_valid_signature(network_);
  };
  return membership.network() == network_ && std::ranges::all_of(membership.list(), is_genuine) &&
         (set_.find(membership.lease->hash) ||
          has_valid_signatures(membership.grant().enrollment, *membership.invitation));
}

Verdict Authority::check_id(const Id& id) const {
  if (uses_shared_secret_) return Verdict::kValid;  // only WireGuard clients can be revoked
  if (current<Revocation>(id)) return Verdict::kRevoked;
  if (current<Departure>(id)) return Verdict::kLeft;
  if (tombstones_.contains(id)) return Verdict::kRevoked;
  return replaced_.contains(id) ? Verdict::kReplaced : Verdict::kValid;
}

Verdict Authority::check_chain(const Provenance& provenance) const {
  if (const Verdict verdict = check_id(provenance.id); verdict != Verdict::kValid) return verdict;
  if (is_void(provenance.admin, provenance.invitation)) return Verdict::kAdminRemoved;
  for (const RecordPtr& record : all<Cancellation>(provenance.invitation)) {
    if (record->as<Cancellation>().revokes_nodes) return Verdict::kInvitationRevoked;
  }
  return is_offboarded(tenure_of(provenance).owner) ? Verdict::kOffboarded : Verdict::kValid;
}

bool Authority::is_vouched_for(const Provenance& provenance) const {
  if (provenance.is_direct) return true;
  // A hub may sign its own lease, so the signer proves nothing. permits() checks the contents.
  if (provenance.id.is_hub()) return hub_enrollments_.contains(provenance.enrollment);
  const RecordPtr confirmation = confirmation_of(provenance.enrollment);
  if (!is_hub(provenance.issuer)) {
    // A revoked hub's lease counts if it predates a confirmation, so that revoking a hub interrupts
    // no session. Backdating a lease gains the thief nothing, because it then expires as early.
    return confirmation && is_or_was_hub(provenance.issuer) &&
           to_wall(provenance.issued) <= to_wall(confirmation->time) + kClockGrace;
  }
  if (confirmation) return true;
  switch (provenance.basis()) {
    case Basis::kIssuer: return true;
    case Basis::kSponsor: return is_hub(*provenance.sponsor);
    case Basis::kConfirmation: break;
  }
  return false;
}

Verdict Authority::check(const Provenance& provenance) const {
  const Verdict verdict = check_chain(provenance);
  return verdict == Verdict::kValid && !is_vouched_for(provenance) ? Verdict::kUnconfirmed
                                                                   : verdict;
}

RecordPtr Authority::confirmation_of(const Hash& enrollment) const {
  const auto found = confirmations_.find(enrollment);
  return found == confirmations_.end() ? nullptr : found->second;
}

std::optional<std::string> Authority::assigned_name(const Id& id) const {
  const RecordPtr naming = current<Naming>(id);
  return naming ? std::optional(naming->as<Naming>().name) : std::nullopt;
}

std::optional<StoreLocation> Authority::store_location() const {
  if (uses_shared_secret_) return std::nullopt;
  if (const RecordPtr record = current<StoreLocation>()) return record->as<StoreLocation>();
  std::vector<RecordPtr> direct = set_.select(kind_of<Invitation>());
  std::erase_if(direct, [&](const RecordPtr& record) {
    const auto& terms = record->as<Invitation>();
    return terms.role != Role::kHub || !terms.is_direct() || !stands(*record);
  });
  if (direct.empty()) return std::nullopt;
  const RecordPtr first = std::ranges::min(
      direct, {}, [](const RecordPtr& x) { return std::tie(x->version, x->hash); });
  return StoreLocation{{.hub = hub_id(first->as<Invitation>().key)}};
}

std::string Authority::name_of(const Membership& membership) const {
  const Id id = membership.id();
  const RecordPtr binding = id.is_hub() ? binding_of(membership.provenance()) : nullptr;
  return assigned_name(id).value_or(binding ? binding->as<Invitation>().name
                                            : membership.enrolled_name());
}

NodeTags Authority::retag(const Id& id, const NodeTags& tags) const {
  std::vector<RecordPtr> changes = all<Tagging>(id);
  std::ranges::stable_sort(changes, {}, &Record::version);
  std::map<std::string, std::string> out(tags.begin(), tags.end());
  for (const RecordPtr& change : changes) {
    for (const std::string& key : change->as<Tagging>().removed) out.erase(key);
    for (const auto& [key, value] : change->as<Tagging>().set) out[key] = value;
  }
  return {out.begin(), out.end()};
}

// A successor inherits the tag changes of its predecessors. When their list is full, it keeps the
// first and drops those after it, so there can be a gap. The invitation's tags then already include
// the changes up to the gap, and those of the first must not be applied over them.
NodeTags Authority::tags_of(const Membership& membership) const {
  const Invitation& terms = membership.terms();
  NodeTags out;
  for (const auto& [key, value] : terms.tags) out.emplace_back(key, value);
  const std::size_t first = terms.predecessors.size() == kPredecessorsMax ? 1 : 0;
  for (const Id& former : std::span(terms.predecessors).subspan(first)) out = retag(former, out);
  return retag(membership.id(), out);
}

// --- Owners

Tenure Authority::tenure_of(const Id& id, Tenure invited) const {
  return apply_ownerships(all<Ownership>(id), std::move(invited));
}

// A token for a replacement copies the predecessor's tenure when it is created. An admin may change
// that before the token is redeemed, and the successor must not escape the change.
Tenure Authority::inherited_tenure(const Provenance& from) const {
  std::vector<RecordPtr> changes;
  for (const Id& former : from.predecessors) {
    for (const RecordPtr& change : all<Ownership>(former)) {
      if (change->version > from.invitation_version) changes.push_back(change);
    }
  }
  return apply_ownerships(std::move(changes), from.tenure);
}

bool Authority::is_offboarded(const Owner& owner) const {
  const auto covers = [&](const RecordPtr& record) {
    return owner.generation <= record->as<Offboarding>().owner.generation;
  };
  return !owner.name.empty() &&
         std::ranges::any_of(all<Offboarding>(hash_of(bytes_of(owner.name))), covers);
}

// If a thief has used up the generations, the owner stays offboarded until that key is removed.
Owner Authority::current_owner(const std::string& name) const {
  Owner out{name};
  for (const RecordPtr& record : all<Offboarding>(hash_of(bytes_of(name))))
    out.generation = std::max(out.generation, record->as<Offboarding>().owner.generation + 1);
  return out;
}

// --- Checkpoints

// Releases must agree on the count even if only one of them can read a record, so the envelope
// decides: of the kinds after 0.3, an admin's critical ones count. Includes void records.
std::vector<RecordPtr> Authority::select_counted() const {
  const auto is_counted = [&](const RecordPtr& record) {
    if (record->kind() < kind_of<NetworkLevel>())
      return std::ranges::count(kCountedKinds, record->kind()) > 0;
    return !record->is_optional() && record->signer != root_key(network_);
  };
  std::vector<RecordPtr> out;
  for (const std::size_t kind : kCountedKinds)
    std::ranges::copy(set_.select(kind), std::back_inserter(out));
  for (std::size_t index = kind_of<NetworkLevel>(); index <= kind_of<Opaque>(); ++index)
    std::ranges::copy_if(set_.select(index), std::back_inserter(out), is_counted);
  return out;
}

// Includes void and unreadable ones.
std::vector<RecordPtr> Authority::select_policies() const {
  std::vector<RecordPtr> out = set_.select(kind_of<Policy>());
  for (const RecordPtr& record : set_.select(kind_of<Opaque>())) {
    if (record->kind() == kind_of<Policy>()) out.push_back(record);
  }
  return out;
}

// May be unreadable.
RecordPtr Authority::newest_policy() const {
  std::vector<RecordPtr> policies = select_policies();
  std::erase_if(policies, [&](const RecordPtr& record) { return !stands(*record); });
  return newest(policies);
}

// Those that are listed count through their tombstones.
std::vector<RecordPtr> Authority::counted_records() const {
  std::vector<RecordPtr> out = select_counted();
  std::erase_if(
      out, [&](const RecordPtr& record) { return !stands(*record) || tombstones_.lists(*record); });
  return out;
}

Checkpoint Authority::checkpoint() const {
  std::vector<RecordPtr> counted = counted_records();
  std::erase_if(counted, [&](const RecordPtr& record) {
    return record->signer_type() == SignerType::kAdmin && !is_admin(record->signer);
  });
  return make_checkpoint(counted, tombstones_, newest_policy());
}

Checkpoint Authority::checkpoint_after_removal(const Key& admin, const std::set<Hash>& kept) const {
  std::vector<RecordPtr> counted = select_counted();
  std::erase_if(counted, [&](const RecordPtr& record) { return !kept.contains(record->hash); });
  const TombstoneIndex tombstones(counted);
  std::erase_if(counted, [&](const RecordPtr& record) { return tombstones.lists(*record); });
  std::vector<RecordPtr> policies = select_policies();
  std::erase_if(policies, [&](const RecordPtr& record) {
    return record->signer == admin ? !kept.contains(record->hash) : !stands(*record);
  });
  return make_checkpoint(counted, tombstones, newest(policies));
}

bool Authority::has_reached(const Watermark& mark, const std::vector<RecordPtr>& counted) const {
  const RecordPtr policy = newest_policy();
  const auto count = std::ranges::count_if(counted, [&](const RecordPtr& record) {
    return record->version <= mark.version && wire::key_hash(record->signer) == mark.signer;
  });
  return std::cmp_greater_equal(count + tombstones_.count_listed(mark), mark.count) &&
         (policy ? policy->version : 0) >= mark.policy_version;
}

// Once a key is removed, only its removal says what to expect of it.
bool Authority::has_reached(const Checkpoint& checkpoint) const {
  std::set<wire::KeyHash> removed;
  for (const auto& [key, admin] : admins_) {
    if (admin.removal) removed.insert(wire::key_hash(key));
  }
  const std::vector<RecordPtr> counted = counted_records();
  const auto is_met = [&](const Checkpoint& marks, std::optional<wire::KeyHash> subject) {
    return std::ranges::all_of(marks, [&](const Watermark& mark) {
      return (mark.signer != subject && removed.contains(mark.signer)) ||
             has_reached(mark, counted);
    });
  };
  for (const auto& [key, admin] : admins_) {
    if (admin.removal && !is_met(admin.removal->as<Removal>().checkpoint, wire::key_hash(key)))
      return false;
  }
  return is_met(checkpoint, std::nullopt);
}

}  // namespace ginnel::records

#include "proto/records/retention.h"

#include "proto/records/codec.h"
#include "proto/records/registry.h"
#include "proto/records/wg_client.h"

namespace ginnel::records {
namespace {

// How long after a token's expiry the lease of a partitioned hub may still arrive.
constexpr std::chrono::seconds kLateLeaseGrace = std::chrono::hours(24 * 7);

// The records that can make others obsolete.
std::vector<RecordPtr> standing_decisions(const Authority& authority) {
  std::vector<RecordPtr> out;
  for (std::size_t kind = kind_of<Removal>(); kind < kind_of<Lease>(); ++kind) {
    if (kind != kind_of<Invitation>())
      std::ranges::copy(authority.set().select(kind), std::back_inserter(out));
  }
  std::ranges::copy(authority.set().select(kind_of<WgProfile>()), std::back_inserter(out));
  std::erase_if(out, [&](const RecordPtr& record) { return !authority.stands(*record); });
  return out;
}

RecordPtr previous_policy(const Authority& authority) {
  std::vector<RecordPtr> policies = authority.all<Policy>();
  const RecordPtr current = Authority::newest(policies);
  std::erase_if(policies, [&](const RecordPtr& record) {
    return record->as<Policy>() == current->as<Policy>();
  });
  return Authority::newest(policies);
}

bool is_postdated(const Record& lease, Wall wall) {
  return to_wall(lease.time) > wall + kClockGrace;
}

// A hub in good standing has seen the node even if its lease grants nothing. A revoked hub's
// postdated lease would keep the node forever.
Wall last_expiry(const Authority& authority, const Member& member, Wall wall) {
  Wall out{};
  for (const RecordPtr& lease : authority.set().select(kind_of<Lease>(), member.id)) {
    const auto membership = authority.membership_of(lease);
    if (!membership) continue;
    const Provenance from = membership->provenance();
    if (authority.is_hub(from.issuer) ||
        (!is_postdated(*lease, wall) && authority.check(from) == member.verdict))
      out = std::max(out, membership->not_after());
  }
  return out;
}

std::optional<Lapse> lapse_of(const Authority& authority, const Member& member, Wall wall) {
  Lapse out{.id = member.id, .not_before = member.membership.invitation->time};
  switch (member.verdict) {
    case Verdict::kValid:
    case Verdict::kUnconfirmed: out.retired_name = member.name; [[fallthrough]];
    case Verdict::kAdminRemoved: {
      const Wall not_after = last_expiry(authority, member, wall);
      if (wall < not_after || member.membership.terms().is_ephemeral) return std::nullopt;
      // Any new lease or readmission starts the absence again.
      const RecordPtr readmission =
          authority.confirmation_of(hash_of(member.membership.grant().enrollment));
      out.is_absence = true;
      out.key =
          hash_of(encode(member.id, to_seconds(not_after), readmission ? readmission->version : 0));
      return out;
    }
    case Verdict::kInvitationRevoked:
    case Verdict::kOffboarded: out.retired_name = member.name; break;
    // Their own records say what becomes of the name.
    case Verdict::kReplaced:
    case Verdict::kLeft:
    case Verdict::kRevoked: break;
  }
  out.key = hash_of(encode(member.id, static_cast<std::uint32_t>(member.verdict)));
  return out;
}

std::optional<Lapse> lapse_of(const Authority& authority, const WgClientState& client, Wall wall) {
  if (authority.tombstones().contains(client.id)) return std::nullopt;
  if (!client.is_revoked && !client.is_orphaned && wall < end_of(client.tenure))
    return std::nullopt;
  return Lapse{
      .id = client.id,
      .retired_name = authority.is_revoked(client.id) ? "" : client.name,
      .is_absence = !client.is_revoked,
      .key = hash_of(encode(client.id, client.is_revoked, client.tenure.end, client.gateway)),
      .not_before = client.record->time};
}

std::vector<Lapse> find_lapses(const Authority& authority, Wall wall) {
  std::vector<Lapse> out;
  std::set<Id> known;
  const auto add = [&](const auto& device) {
    known.insert(device.id);
    if (auto lapse = lapse_of(authority, device, wall)) out.push_back(*std::move(lapse));
  };
  for (const Member& member : Registry(authority, {}).members()) add(member);
  for (const WgClientState& client : wg_clients(authority)) add(client);
  // The changes to an ephemeral node outlast its leases.
  for (const RecordPtr& record : standing_decisions(authority)) {
    const std::optional<Id> id = replaceable_subject(*record);
    if (id && !authority.tombstones().contains(*id) && known.insert(*id).second)
      out.push_back({*id, "", true, hash_of(encode(*id)), record->time});
  }
  return out;
}

bool has_valid_lease(const Authority& authority, const Hash& invitation, Wall wall) {
  return std::ranges::any_of(authority.set().leases_under(invitation), [&](const RecordPtr& lease) {
    const auto membership = authority.membership_of(lease);
    return membership && !is_postdated(*lease, wall) && wall < membership->not_after() &&
           authority.check(membership->provenance()) == Verdict::kValid;
  });
}

}  // namespace

// --- What is obsolete

Horizon::Horizon(const Authority& authority, const std::vector<RecordPtr>& trusted, Wall wall)
    : authority_(authority),
      tombstones_(trusted),
      previous_policy_(previous_policy(authority)),
      wall_(wall) {
  for (const RecordPtr& record : trusted) {
    if (const auto* summary = record->get_if<Summary>()) {
      std::uint64_t& through = summarized_[record->signer].through;
      through = std::max(through, summary->through);
    } else if (const auto* removal = record->get_if<Removal>()) {
      const Authority::Admin& admin = authority.admins().at(removal->admin);
      if (record == admin.removal && admin.kept.size() >= kCompactionBatch)
        removed_.insert(removal->admin);
    }
  }
  for (const RecordPtr& record : trusted) {
    const auto* summary = record->get_if<Summary>();
    if (!summary) continue;
    auto& [through, listed] = summarized_[record->signer];
    if (summary->through == through)
      listed.insert(summary->ancestors.begin(), summary->ancestors.end());
  }
}

// Whether its signer's last summary covers the record without listing it.
bool Horizon::is_dropped(const Record& record) const {
  const auto last = summarized_.find(record.signer);
  return last != summarized_.end() && record.version <= last->second.through &&
         !last->second.listed.contains(record.hash);
}

// Whether the token can no longer be redeemed, and peers do not store its leases.
bool Horizon::is_over(const Hash& invitation) const {
  const RecordSet::Entry* entry = authority_.set().find(invitation);
  if (!entry) return true;
  // After a rollback, the disk can hold leases under an invitation that is unreadable.
  if (!entry->record->get_if<Invitation>()) return false;
  const Invitation& terms = entry->record->as<Invitation>();
  if (terms.role == Role::kHub || entry->audience == Audience::kEveryone) return false;
  return terms.expiry != 0 && to_wall(terms.expiry) + kLateLeaseGrace <= wall_;
}

bool Horizon::has_tombstone(const Key& identity) const {
  return tombstones_.contains(authority_.peer_id(identity));
}

bool Horizon::is_obsolete(const Record& record) const {
  if (record.get_if<Invitation>()) {
    return is_over(record.hash) &&
           std::ranges::all_of(authority_.set().leases_under(record.hash),
                               [&](const RecordPtr& lease) { return is_obsolete(*lease); });
  }
  // A lease counts as a use of its token.
  if (const auto* lease = record.get_if<Lease>())
    return is_over(lease->enrollment.invitation) && has_tombstone(lease->enrollment.identity);
  if (const auto* uses = record.get_if<UseCount>()) return !authority_.set().find(uses->invitation);
  if (record.get_if<Departure>()) return has_tombstone(record.signer);
  if (const auto* client = record.get_if<WgClient>())
    return tombstones_.contains(id_of(*client, authority_.network()));
  // Peers have dropped these without a tombstone, and no checkpoint counts them.
  if (record.get_if<Policy>() || record.get_if<PendingPolicy>() || record.get_if<Vote>())
    return &record != previous_policy_.get() && tombstones_.supersedes(record);
  return record.get_if<Summary>() || tombstones_.replaces(record);
}

bool Horizon::is_collectible(const Record& record) const {
  const bool is_link = record.signer_type() == SignerType::kAdmin && !is_dropped(record) &&
                       !removed_.contains(record.signer);
  return !is_link && is_obsolete(record);
}

bool Horizon::anchors_branch(const Record& record) const {
  const auto* summary = record.get_if<Summary>();
  return summary && std::ranges::any_of(summary->ancestors, [&](const Hash& hash) {
           const RecordPtr ancestor = authority_.set().get(hash);
           return ancestor && is_dropped(*ancestor) && !is_obsolete(*ancestor);
         });
}

std::vector<RecordPtr> Horizon::retained(const Key& admin) const {
  std::vector<RecordPtr> out;
  for (const auto& [hash, entry] : authority_.set().entries()) {
    const Record& record = *entry.record;
    if (record.signer != admin || is_collectible(record)) continue;
    const auto* terms = record.get_if<Invitation>();
    const bool is_replay = terms && terms->is_ephemeral && is_dropped(record) && is_over(hash) &&
                           !has_valid_lease(authority_, hash, wall_);
    if (!is_replay) out.push_back(entry.record);
  }
  std::ranges::stable_sort(out, {}, [](const RecordPtr& record) {
    return std::pair(record->version, record->body.index());
  });
  return out;
}

// --- Collection

void Collector::load(ConstBytes stored) {
  held_since_ = decode<decltype(held_since_)>(stored).value_or(held_since_);
}

ByteVector Collector::write() const { return encode(held_since_); }

// The record's own time protects against a clock that is not set yet.
bool Collector::note_arrivals(Wall wall, bool has_admin_key) {
  std::map<Hash, std::uint64_t> next;
  const auto note = [&](const Hash& key, std::uint64_t not_before) {
    const auto known = held_since_.find(key);
    next[key] = known != held_since_.end() ? known->second : std::max(to_seconds(wall), not_before);
  };
  for (const RecordPtr& record : standing_decisions(authority_)) note(record->hash, record->time);
  if (has_admin_key) {
    for (const Lapse& lapse : find_lapses(authority_, wall)) note(lapse.key, lapse.not_before);
  }
  return std::exchange(held_since_, next) != next;
}

bool Collector::has_lasted(const Hash& key, std::chrono::seconds duration, Wall wall) const {
  const auto since = held_since_.find(key);
  return since != held_since_.end() && to_wall(since->second) + duration <= wall;
}

std::vector<RecordPtr> Collector::settled_records(Wall wall) const {
  std::vector<RecordPtr> out = standing_decisions(authority_);
  std::erase_if(out, [&](const RecordPtr& record) {
    return !has_lasted(record->hash, kHistoryRetention, wall);
  });
  return out;
}

std::vector<RecordPtr> Collector::trusted_records(const Key& admin, const std::set<Hash>& chain,
                                                  Wall wall) const {
  std::vector<RecordPtr> out = settled_records(wall);
  std::erase_if(out, [&](const RecordPtr& record) { return record->signer == admin; });
  for (const Hash& hash : chain) {
    RecordPtr record = authority_.set().get(hash);
    if (record && record->signer == admin) out.push_back(std::move(record));
  }
  return out;
}

std::vector<Lapse> Collector::settled_lapses(Wall wall) const {
  std::vector<Lapse> out = find_lapses(authority_, wall);
  std::erase_if(out, [&](const Lapse& lapse) {
    return !has_lasted(lapse.key, lapse.is_absence ? kAbsenceMax : kHistoryRetention, wall);
  });
  return out;
}

// These records end by themselves, without a tombstone.
bool Collector::has_expired(const RecordSet::Entry& entry, Wall wall) const {
  const Record& record = *entry.record;
  if (record.get_if<Routes>()) return authority_.have_routes_ended(entry, wall);
  if (!record.get_if<Lease>() || entry.audience == Audience::kEveryone) return false;
  const auto membership = authority_.membership_of(entry.record);
  if (!membership) return false;
  const bool has_token_expired = to_wall(membership->terms().expiry) <= wall;
  // A permanent node can be readmitted, and its lease counts as a use of the invitation.
  if (!membership->terms().is_ephemeral)
    return has_token_expired && membership->not_after() <= wall &&
           authority_.current<Departure>(entry.subject);
  // A revoked hub's postdated lease would keep its invitation forever. Other leases stay, because
  // this node's clock may be behind.
  if (has_token_expired && is_postdated(record, wall) &&
      authority_.is_revoked(authority_.hub_id(record.signer)))
    return true;
  if (membership->not_after() > wall) return false;
  return std::ranges::none_of(
      authority_.set().select(kind_of<Lease>(), entry.subject), [&](const RecordPtr& other) {
        return !is_postdated(*other, wall) && wall < to_wall(other->time) + kEphemeralLeaseLifetime;
      });
}

bool Collector::collect(Wall wall, bool has_admin_key) {
  const bool has_history = authority_.own_scope() == Audience::kHistory;
  const bool has_changed = has_history && note_arrivals(wall, has_admin_key);
  const Horizon horizon(authority_, settled_records(wall), wall);
  const auto is_history = [&](const RecordSet::Entry& entry) {
    if (!has_history) return entry.audience == Audience::kHistory;
    return horizon.is_collectible(*entry.record) && !horizon.anchors_branch(*entry.record);
  };
  std::vector<Hash> unneeded;
  for (const auto& [hash, entry] : authority_.set().entries()) {
    if (is_history(entry) || has_expired(entry, wall)) unneeded.push_back(hash);
  }
  for (const Hash& hash : unneeded) authority_.discard(hash);
  return has_changed;
}

std::set<Hash> chain_of(const RecordSet& set, const Hash& last) {
  std::set<Hash> out;
  RecordPtr record = set.get(last);
  while (record) {
    out.insert(record->hash);
    if (const auto* summary = record->get_if<Summary>())
      out.insert(summary->ancestors.begin(), summary->ancestors.end());
    record = record->previous ? set.get(*record->previous) : nullptr;
  }
  return out;
}

}  // namespace ginnel::records

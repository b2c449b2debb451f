#include "proto/records/registry.h"

#include "proto/records/wg_client.h"

namespace ginnel::records {

std::optional<Member> Registry::find(const Id& id) const {
  std::vector<Member> candidates;
  for (const RecordPtr& lease : authority_.set().select(kind_of<Lease>(), id)) {
    const auto found = authority_.membership_of(lease);
    if (!found) continue;
    const Provenance from = found->provenance();
    Verdict verdict = authority_.check(from);
    if (!authority_.permits(from, found->claim()))
      verdict = std::max(verdict, Verdict::kUnconfirmed);
    candidates.push_back({id, *found, verdict, "", found->not_after()});
  }
  if (candidates.empty()) return std::nullopt;
  // In order: the best verdict, the newest invitation if the node has enrolled again, a signer that
  // is still a hub, the preferred hub, the name and address that most leases agree on, and the
  // newest lease.
  Member best = std::ranges::max(candidates, {}, [&](const Member& candidate) {
    const Record& lease = *candidate.membership.lease;
    const auto agreement = std::ranges::count_if(candidates, [&](const Member& other) {
      return assigns_the_same(other.membership, candidate.membership);
    });
    return std::tuple(-static_cast<int>(candidate.verdict),
                      candidate.membership.invitation->version,
                      authority_.is_hub(authority_.hub_id(lease.signer)),
                      lease.signer == preferred_hub_, agreement, lease.version);
  });
  best.name = authority_.name_of(best.membership);
  for (const Member& other : candidates) {
    if (other.verdict == best.verdict) best.not_after = std::max(best.not_after, other.not_after);
  }
  return best;
}

std::vector<Member> Registry::members() const {
  std::vector<Member> out;
  for (const RecordPtr& lease : authority_.set().select(kind_of<Lease>())) {
    const auto membership = authority_.membership_of(lease);
    if (!membership) continue;
    const Id id = membership->id();
    if (authority_.tombstones().contains(id)) continue;
    if (out.empty() || out.back().id != id) out.push_back(*find(id));
  }
  return out;
}

std::vector<Member> Registry::find_name(std::string_view name) const {
  std::vector<Member> out = members();
  std::erase_if(out, [&](const Member& member) { return member.name != name; });
  return out;
}

std::vector<Membership> Registry::leases_of(const Membership& membership) const {
  const Hash enrollment = hash_of(membership.grant().enrollment);
  std::vector<Membership> out;
  for (const RecordPtr& lease : authority_.all<Lease>(membership.id())) {
    if (hash_of(lease->as<Lease>().enrollment) == enrollment)
      out.push_back({membership.appointment, membership.invitation, lease});
  }
  return out;
}

std::set<Id> Registry::vouchers_of(const Membership& membership) const {
  std::set<Id> out;
  for (const Membership& other : leases_of(membership)) {
    const Provenance from = other.provenance();
    if (from.basis() == Basis::kIssuer && from.issuer != from.id && authority_.is_hub(from.issuer))
      out.insert(from.issuer);
  }
  return out;
}

bool Registry::is_retired(std::string_view name, const Id& except) const {
  if (authority_.tombstones().retires(name)) return true;
  for (const RecordPtr& record : authority_.all<Revocation>()) {
    const Revocation& revocation = record->as<Revocation>();
    if (revocation.retires_name && revocation.name == name) return true;
  }
  // A client can lose access through its owner, without a revocation of its own.
  for (const RecordPtr& record : authority_.all<WgClient>()) {
    const WgClient& client = record->as<WgClient>();
    if (client.name == name && !authority_.is_revoked(id_of(client, authority_.network())))
      return true;
  }
  // A node can also lose access without a revocation that names it, so no record says that its name
  // is retired. Rules may still grant that name something.
  std::set<Id> candidates;
  for (const RecordPtr& naming : authority_.all<Naming>()) {
    if (naming->as<Naming>().name == name) candidates.insert(naming->as<Naming>().id);
  }
  for (const RecordPtr& lease : authority_.set().leases_enrolled_as(name)) {
    const auto membership = authority_.membership_of(lease);
    if (membership && !membership->terms().is_ephemeral) candidates.insert(membership->id());
  }
  return std::ranges::any_of(candidates, [&](const Id& id) {
    const auto member = id == except ? std::nullopt : find(id);
    return member && (member->verdict == Verdict::kUnconfirmed ||
                      member->verdict == Verdict::kInvitationRevoked ||
                      member->verdict == Verdict::kOffboarded);
  });
}

// A pending policy stays in effect at other nodes after this one has restarted, so its end is
// judged by the clock.
bool Registry::is_reserved(std::string_view name, Wall wall) const {
  const RecordPtr confirmed = authority_.current<Policy>();
  const RecordPtr pending = authority_.current<PendingPolicy>();
  if (confirmed && confirmed->as<Policy>().relies_on(name)) return true;
  if (!pending || (confirmed && confirmed->version >= pending->version)) return false;
  const auto& [policy, rollback_seconds] = pending->as<PendingPolicy>();
  return wall < to_wall(pending->time + rollback_seconds) + kClockGrace && policy.relies_on(name);
}

// Even a revoked hub's lease proves a use, since only the token can sign an enrollment.
std::size_t Registry::uses_of(const Hash& invitation) const {
  std::size_t out = authority_.set().nodes_under(invitation);
  // A count is only a hub's word, so it is ignored where the leases are kept.
  const RecordPtr terms = authority_.current<Invitation>(invitation);
  if (!terms || !terms->as<Invitation>().is_ephemeral) return out;
  for (const RecordPtr& record : authority_.all<UseCount>(invitation))
    out = std::max<std::size_t>(out, record->as<UseCount>().count);
  return out;
}

InvitationState Registry::state_of(const Record& invitation, Wall wall) const {
  const Invitation& terms = invitation.as<Invitation>();
  if (!authority_.stands(invitation) || authority_.current<Cancellation>(invitation.hash) ||
      authority_.is_offboarded(terms.tenure.owner))
    return InvitationState::kCanceled;
  if (to_wall(terms.expiry) <= wall) return InvitationState::kExpired;
  return uses_of(invitation.hash) < terms.uses ? InvitationState::kOpen : InvitationState::kUsed;
}

std::vector<RecordPtr> Registry::open_invitations(Wall wall) const {
  std::vector<RecordPtr> out = authority_.all<Invitation>();
  std::erase_if(out, [&](const RecordPtr& record) { return !is_open(*record, wall); });
  return out;
}

std::set<Hash> Registry::overused_invitations(Wall wall) const {
  std::map<Hash, std::size_t> counts;
  std::set<Hash> out;
  for (const Member& member : members()) {
    if (member.verdict != Verdict::kValid || member.not_after <= wall) continue;
    const Hash& invitation = member.membership.invitation->hash;
    if (++counts[invitation] > member.membership.terms().uses &&
        !authority_.current<Cancellation>(invitation))
      out.insert(invitation);
  }
  return out;
}

}  // namespace ginnel::records

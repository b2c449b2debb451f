#include "node/core/identity/trust_store.h"

#include "base/rfc3339.h"
#include "proto/records/registry.h"

namespace ginnel::node {

using wire::RejectCode;

std::optional<Rejection> rejection_for(records::Verdict verdict) {
  using enum records::Verdict;
  switch (verdict) {
    case kValid: return std::nullopt;
    case kUnconfirmed:
      return Rejection{RejectCode::kUnconfirmed,
                       "no current hub vouches for the node; an admin can readmit it"};
    case kAdminRemoved:
      return Rejection{RejectCode::kRevoked,
                       "its invitation was signed by an admin key that was removed"};
    case kInvitationRevoked: return Rejection{RejectCode::kRevoked, "its invitation was revoked"};
    case kOffboarded: return Rejection{RejectCode::kRevoked, "its owner was offboarded"};
    case kReplaced: return Rejection{RejectCode::kRevoked, "another node has replaced it"};
    case kLeft:
    case kRevoked: break;
  }
  return Rejection{RejectCode::kRevoked, std::string(kNodeWasRevoked)};
}

std::optional<Rejection> check_dates(const records::Membership& membership, Wall wall) {
  if (membership.not_before() > wall + records::kClockGrace)
    return Rejection{RejectCode::kCertificateExpired,
                     "certificate is not yet valid; check the clocks"};
  if (membership.not_after() <= wall)
    return Rejection{RejectCode::kCertificateExpired, "certificate has expired"};
  return std::nullopt;
}

bool is_clock_unset(const records::Membership& membership, Wall wall) {
  return wall + records::kClockGrace < records::to_wall(membership.appointment->time);
}

Result<records::Certificate, Rejection> TrustStore::parse(ConstBytes chain) const {
  auto certificate = records::parse_certificate(chain);
  if (!certificate)
    return Fail(Rejection{RejectCode::kMalformed,
                          "malformed certificate, or one from another version of ginnel"});
  if (certificate->network() != network())
    return Fail(Rejection{RejectCode::kWrongNetwork, "certificate belongs to a different network"});
  return *std::move(certificate);
}

Result<records::Certificate, Rejection> TrustStore::authenticate(ConstBytes chain) const {
  auto certificate = parse(chain);
  if (certificate && authority_.is_in_routes(certificate->id(), chain)) return certificate;
  if (certificate && !(authority_.verify_signatures(*certificate) &&
                       records::is_signed_by_holder(*certificate, chain)))
    return Fail(Rejection{RejectCode::kCertificateInvalid, "invalid certificate signature"});
  return certificate;
}

Result<PeerRecord, Rejection> TrustStore::inspect(ConstBytes chain, Wall wall) const {
  const auto certificate = authenticate(chain);
  if (!certificate) return Fail(certificate.error());
  if (const auto rejection = check_dates(*certificate, wall)) return Fail(*rejection);
  const records::Verdict verdict = authority_.check(certificate->provenance());
  if (verdict > records::Verdict::kUnconfirmed) return Fail(*rejection_for(verdict));
  return describe(*certificate, SharedBytes(chain));
}

PeerRecord TrustStore::describe(const records::Membership& membership) const {
  PeerRecord out;
  out.provenance = membership.provenance();
  out.id = out.provenance.id;
  out.enrolled_name = membership.enrolled_name();
  out.name = authority_.assigned_name(out.id).value_or(out.enrolled_name);
  out.is_name_approved = authority_.is_name_approved(out.provenance);
  out.identity_key = membership.grant().enrollment.identity;
  out.addresses = {membership.grant().ipv4, membership.ipv6()};
  out.tags = authority_.tags_of(membership);
  out.is_retagged = is_retagged(out.provenance);
  out.owner = authority_.tenure_of(out.provenance).owner.name;
  out.enrolled_at = membership.grant().enrolled_at;
  out.not_after = membership.not_after();
  out.is_ephemeral = membership.terms().is_ephemeral;
  out.former_ids = membership.terms().predecessors;
  return out;
}

PeerRecord TrustStore::describe(const records::Certificate& certificate, SharedBytes chain) const {
  PeerRecord out = describe(certificate);
  out.session_key = certificate.session;
  out.serial = certificate.sequence;
  out.chain = std::move(chain);
  return out;
}

bool TrustStore::is_retagged(const records::Provenance& from) const {
  const auto has_changes = [&](const Id& id) {
    return !authority_.all<records::Tagging>(id).empty();
  };
  return has_changes(from.id) || std::ranges::any_of(from.predecessors, has_changes);
}

bool TrustStore::may_be_outdated(const PeerRecord& record) const {
  const records::Provenance& from = record.provenance;
  // Only the certificate has the tags that the changes apply to.
  if (record.is_retagged || is_retagged(from)) return true;
  return record.name != authority_.assigned_name(record.id).value_or(record.enrolled_name) ||
         record.is_name_approved != authority_.is_name_approved(from) ||
         record.owner != authority_.tenure_of(from).owner.name;
}

std::optional<PeerRecord> TrustStore::find_enrolled(const Id& id) const {
  const auto member = records::Registry(authority_, {}).find(id);
  if (!member || member->verdict != records::Verdict::kValid) return std::nullopt;
  return describe(member->membership);
}

std::optional<Rejection> TrustStore::check_standing(const records::Provenance& from,
                                                    Wall wall) const {
  if (auto rejection = rejection_for(authority_.check(from))) return rejection;
  if (wall < end_of(from)) return std::nullopt;
  return Rejection{RejectCode::kRevoked,
                   "its access ended at " + rfc3339(end_of(from)) + "; an admin can extend it"};
}

std::optional<Rejection> TrustStore::check_standing(const PeerRecord& record, Wall wall) const {
  if (auto rejection = check_standing(record.provenance, wall)) return rejection;
  if (authority_.permits(record.provenance, record.claim())) return std::nullopt;
  if (!record.id.is_hub())
    return Rejection{RejectCode::kAddressTaken,
                     record.claim().ipv4.text() + " is reserved for another node"};
  // This node may only lack the binding. The code makes the hub respond with a proof.
  return Rejection{RejectCode::kUnconfirmed,
                   "no admin has signed the hub's name and address; an admin can readmit it"};
}

std::optional<Rejection> TrustStore::check(const PeerRecord& record, Wall wall) const {
  if (auto rejection = check_standing(record, wall)) return rejection;
  if (record.not_after <= wall)
    return Rejection{RejectCode::kCertificateExpired, "certificate has expired"};
  const auto conflict = pins_.find_conflict(record);
  if (!conflict) return std::nullopt;
  return Rejection{conflict->is_address ? RejectCode::kAddressTaken : RejectCode::kNameTaken,
                   conflict->value + " belongs to " + conflict->holder.text(), conflict};
}

}  // namespace ginnel::node

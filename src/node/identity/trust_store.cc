#include "node/identity/trust_store.h"

#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::CertError;
using wire::RejectCode;

Rejection to_rejection(CertError error) {
  switch (error) {
    case CertError::kWrongIssuer:
      return {RejectCode::kWrongNetwork, "certificate belongs to a different network", {}};
    case CertError::kBadSignature:
      return {RejectCode::kCertificateInvalid, "invalid certificate signature", {}};
    case CertError::kBadKeyBinding:
      return {RejectCode::kCertificateInvalid, "invalid session key binding", {}};
    case CertError::kNotDelegated:
      return {RejectCode::kCertificateInvalid, "issuer is not authorized for this role", {}};
    case CertError::kOutOfRange:
      return {RejectCode::kCertificateInvalid, "address is outside the issuer's range", {}};
    case CertError::kLifetimeTooLong:
      return {RejectCode::kCertificateInvalid, "lifetime exceeds the issuer's limit", {}};
    case CertError::kNotYetValid:
      return {
          RejectCode::kCertificateExpired, "certificate is not yet valid; check the clocks", {}};
    case CertError::kExpired:
      return {RejectCode::kCertificateExpired, "certificate has expired", {}};
  }
  return {RejectCode::kCertificateInvalid, "invalid certificate", {}};
}

Wall expiry_of(const wire::Certificate& c) {
  return Wall{} + std::chrono::seconds(c.not_before_seconds + c.lifetime_seconds);
}

PeerRecord record_of(const wire::Chain& chain, const wire::VerifiedChain& verified,
                     ConstBytes bytes) {
  const wire::Certificate& leaf = chain.leaf;
  PeerRecord out;
  out.id = verified.id;
  out.name = leaf.name;
  out.identity_key = leaf.identity;
  out.session_key = leaf.session;
  if (leaf.ipv4) out.addresses.push_back(*leaf.ipv4);
  out.addresses.push_back(verified.overlay_ipv6);
  for (const auto& tag : leaf.tags) out.tags.emplace_back(tag.key, tag.value);
  out.serial = leaf.serial;
  out.key_binding = leaf.key_binding;
  out.not_after = expiry_of(leaf);
  if (chain.issuer) out.not_after = std::min(out.not_after, expiry_of(*chain.issuer));
  if (verified.issuer) out.issuer = wire::hub_tag(*verified.issuer);
  if (leaf.enrollment) out.enrolled_by = leaf.enrollment->hub;
  if (leaf.enrollment) out.token = leaf.enrollment->token;
  out.is_ephemeral = leaf.is_ephemeral;
  if (leaf.succession) out.former_ids = leaf.succession->predecessors;
  out.chain = SharedBytes(bytes);
  return out;
}

}  // namespace

Result<PeerRecord, Rejection> TrustStore::verify(ConstBytes bytes, Wall wall) const {
  const auto chain = wire::parse_chain(bytes);
  if (!chain) return Fail(Rejection{RejectCode::kMalformed, "malformed certificate", {}});
  const auto verified = wire::verify_chain(*chain, network_, wall);
  if (!verified) return Fail(to_rejection(verified.error()));
  return record_of(*chain, *verified, bytes);
}

Result<PeerRecord, Rejection> TrustStore::inspect(ConstBytes bytes, Wall wall) const {
  auto record = verify(bytes, wall);
  if (!record) return record;
  if (revoked_.contains(record->id)) {
    return Fail(Rejection{RejectCode::kRevoked, std::string(kNodeWasRevoked), {}});
  }
  if (revoked_.revokes(*record)) {
    return Fail(Rejection{RejectCode::kRevoked, "the enrolling hub was revoked", {}});
  }
  return record;
}

Result<PeerRecord, Rejection> TrustStore::admit(ConstBytes bytes, Wall wall) {
  auto record = inspect(bytes, wall);
  if (!record) return record;
  if (const auto pinned = pin(*record); !pinned) return Fail(pinned.error());
  return record;
}

std::vector<std::pair<std::string, std::string>> TrustStore::tags_of(
    const PeerRecord& record) const {
  const acl::AttributeOverride* overridden = overrides_.find(OverrideTable::Kind::kTags, record.id);
  if (!overridden) return record.tags;
  std::vector<std::pair<std::string, std::string>> out;
  for (const auto& [key, value] : overridden->tags) out.emplace_back(key, value);
  return out;
}

const std::string& TrustStore::next_name_of(const PeerRecord& record) const {
  const acl::AttributeOverride* overridden = overrides_.find(OverrideTable::Kind::kName, record.id);
  return overridden ? overridden->name : record.name;
}

Result<bool, Rejection> TrustStore::pin(const PeerRecord& record) {
  // Release the name if its holder has been renamed, which may have happened while we were offline.
  if (const auto holder = pins_.holder_of_name(record.name); holder && *holder != record.id) {
    const acl::AttributeOverride* renamed = overrides_.find(OverrideTable::Kind::kName, *holder);
    if (renamed && renamed->name != record.name) pins_.release_name(*holder);
  }
  if (const auto claimed = pins_.claim(record)) return *claimed;
  auto conflict = pins_.find_conflict(record);
  const std::string text = conflict ? conflict->value + " belongs to " + conflict->holder.text()
                                    : "too many pinned names";
  const auto code =
      conflict && conflict->is_address ? RejectCode::kAddressTaken : RejectCode::kNameTaken;
  return Fail(Rejection{code, text, std::move(conflict)});
}

std::vector<wire::Revocation> TrustStore::apply_revocations(const wire::Revocations& revocations,
                                                            Wall wall) {
  auto added = revoked_.add(revocations, wall);
  for (const wire::Revocation& entry : added) pins_.release(entry.id);
  return added;
}

}  // namespace ginnel::node

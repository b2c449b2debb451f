#include "node/identity/trust.h"

#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

using control::CertError;
using control::RefusedCode;

Refusal refusal_of(CertError error) {
  switch (error) {
    case CertError::kWrongIssuer:
      return {RefusedCode::kWrongNetwork, "the certificate is of another network", {}};
    case CertError::kBadSignature:
      return {RefusedCode::kCertificateInvalid, "the certificate's signature is wrong", {}};
    case CertError::kNoConsent:
      return {RefusedCode::kCertificateInvalid, "its holder did not agree to its session key", {}};
    case CertError::kNotDelegated:
      return {RefusedCode::kCertificateInvalid, "its issuer may not certify this role", {}};
    case CertError::kOutOfRange:
      return {RefusedCode::kCertificateInvalid, "its address is outside the issuer's range", {}};
    case CertError::kLifetimeTooLong:
      return {
          RefusedCode::kCertificateInvalid, "its lifetime exceeds what the issuer may give", {}};
    case CertError::kNotYetValid:
      return {RefusedCode::kCertificateExpired,
              "the certificate is not valid yet: check the clocks",
              {}};
    case CertError::kExpired:
      return {RefusedCode::kCertificateExpired, "the certificate has expired", {}};
  }
  return {RefusedCode::kCertificateInvalid, "the certificate is invalid", {}};
}

Wall end_of(const control::Certificate& c) {
  return Wall{} + std::chrono::seconds(c.not_before_seconds + c.lifetime_seconds);
}

PeerRecord record_of(const control::Chain& chain, const control::Verified& verified,
                     ConstBytes bytes) {
  const control::Certificate& leaf = chain.leaf;
  PeerRecord out;
  out.id = verified.id;
  out.name = leaf.name;
  out.identity_key = leaf.identity;
  out.session_key = leaf.session;
  if (leaf.ipv4) out.addresses.push_back(*leaf.ipv4);
  out.addresses.push_back(verified.overlay_ipv6);
  for (const auto& tag : leaf.tags) out.tags.emplace_back(tag.key, tag.value);
  out.serial = leaf.serial;
  out.consent = leaf.consent;
  out.not_after = end_of(leaf);
  if (chain.issuer) out.not_after = std::min(out.not_after, end_of(*chain.issuer));
  if (verified.issuer) out.issuer = control::hub_tag(*verified.issuer);
  if (leaf.admission) out.let_in_by = leaf.admission->hub;
  if (leaf.admission) out.token = leaf.admission->token;
  out.chain = SharedBytes(bytes);
  return out;
}

}  // namespace

Result<PeerRecord, Refusal> Trust::read(ConstBytes bytes, Wall wall) const {
  const auto chain = control::parse_chain(bytes);
  if (!chain) return Fail(Refusal{RefusedCode::kMalformed, "the certificate cannot be read", {}});
  const auto verified = control::verify_chain(*chain, network_, wall);
  if (!verified) return Fail(refusal_of(verified.error()));
  return record_of(*chain, *verified, bytes);
}

Result<PeerRecord, Refusal> Trust::inspect(ConstBytes bytes, Wall wall) const {
  auto record = read(bytes, wall);
  if (!record) return record;
  if (revoked_.contains(record->id)) {
    return Fail(Refusal{RefusedCode::kRevoked, std::string(kNodeWasRevoked), {}});
  }
  if (revoked_.revokes(*record)) {
    return Fail(Refusal{RefusedCode::kRevoked, "the hub that let it in was revoked", {}});
  }
  return record;
}

Result<PeerRecord, Refusal> Trust::admit(ConstBytes bytes, Wall wall) {
  auto record = inspect(bytes, wall);
  if (!record) return record;
  if (const auto pinned = pin(*record); !pinned) return Fail(pinned.error());
  return record;
}

std::vector<std::pair<std::string, std::string>> Trust::tags_of(const PeerRecord& record) const {
  const access::Amendment* amended = amendments_.find(Amendments::Kind::kTags, record.id);
  if (!amended) return record.tags;
  std::vector<std::pair<std::string, std::string>> out;
  for (const auto& [key, value] : amended->tags) out.emplace_back(key, value);
  return out;
}

const std::string& Trust::next_name_of(const PeerRecord& record) const {
  const access::Amendment* amended = amendments_.find(Amendments::Kind::kName, record.id);
  return amended ? amended->name : record.name;
}

Result<bool, Refusal> Trust::pin(const PeerRecord& record) {
  // The former holder of the name may have been renamed while we were offline.
  if (const auto holder = pins_.holder_of_name(record.name); holder && *holder != record.id) {
    const access::Amendment* renamed = amendments_.find(Amendments::Kind::kName, *holder);
    if (renamed && renamed->name != record.name) pins_.release_name(*holder);
  }
  if (const auto claimed = pins_.claim(record)) return *claimed;
  auto clash = pins_.clash_of(record);
  const std::string what = clash ? clash->what + " belongs to " + clash->holder.text()
                                 : "no more names can be remembered";
  const auto code =
      clash && clash->is_address ? RefusedCode::kAddressTaken : RefusedCode::kNameTaken;
  return Fail(Refusal{code, what, std::move(clash)});
}

std::vector<control::Revocation> Trust::adopt(const control::Revocations& revocations, Wall wall) {
  auto news = revoked_.add(revocations, wall);
  for (const control::Revocation& entry : news) pins_.release(entry.id);
  return news;
}

}  // namespace ginnel::node

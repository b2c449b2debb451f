#include "node/identity/issuer.h"

#include <algorithm>

#include "base/reader.h"
#include "crypto/hash.h"
#include "crypto/sign.h"
#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

// A delegated hub may certify peers within the overlay prefix, and revoke.
wire::Delegation hub_delegation(const Prefix& range) {
  return {.permissions = wire::Delegation::kCertifyPeers | wire::Delegation::kRevoke,
          .range = range,
          .lifetime_seconds = static_cast<std::uint32_t>(kCertificateLifetime.count())};
}

// The serial is the wall clock, so that any hub can renew a certificate that another one issued.
std::uint64_t next_serial(std::uint64_t last, Wall wall) {
  const std::uint64_t now = wire::unix_seconds(wall);
  const auto ahead = std::chrono::seconds(wire::kSerialAheadMax).count();
  return last < now + static_cast<std::uint64_t>(ahead) ? std::max(last + 1, now) : now;
}

}  // namespace

wire::RejectCode to_reject_code(IssueError error) {
  using wire::RejectCode;
  switch (error) {
    case IssueError::kNameTaken: return RejectCode::kNameTaken;
    case IssueError::kNotAllowed: return RejectCode::kNotAllowed;
    case IssueError::kRangeFull: return RejectCode::kInternal;
  }
  return RejectCode::kInternal;
}

Issuer::Issuer(crypto::NetworkSecret network_key, Prefix overlay_v4)
    : network_(crypto::derive_public_key(network_key)),
      overlay_v4_(overlay_v4),
      network_key_(std::move(network_key)) {}

Issuer::Issuer(crypto::NetworkPublic network, crypto::IdentitySecret hub,
               wire::Certificate certificate)
    : network_(network), hub_(std::move(hub)), certificate_(std::move(certificate)) {
  if (certificate_->delegation) overlay_v4_ = certificate_->delegation->range;
}

bool Issuer::may_issue(Role role) const {
  return network_key_ || (certificate_->delegation && certificate_->delegation->may_certify(role));
}

void Issuer::randomize_allocation(const crypto::IdentitySecret& secret) {
  const auto hash = crypto::blake2s_256({bytes_of("ginnel addr choice v1"), secret.bytes()});
  allocation_key_ = Reader(hash).array<crypto::kSipKeyBytes>();
}

std::optional<Address> Issuer::pick_address(const Id& id, const CertificateRequest& request,
                                            const TrustStore& trust) const {
  const auto is_in = [](const std::vector<Prefix>& prefixes, const Address& address) {
    return std::ranges::any_of(prefixes, [&](const Prefix& p) { return p.contains(address); });
  };
  const auto is_free = [&](const Address& address) {
    const auto holder = trust.pins().holder_of(address);
    return !is_in(request.reserved, address) && (!holder || *holder == id);
  };
  if (request.preferred && overlay_v4_.contains(*request.preferred) &&
      is_free(*request.preferred)) {
    return request.preferred;
  }
  const std::uint64_t first =
      allocation_key_ ? crypto::siphash(*allocation_key_, bytes_of(id.text())) : 0;
  std::optional<Address> quarantined;
  for (std::uint32_t n = 0; n < kAddressCandidatesMax; ++n) {
    const auto number = static_cast<std::uint32_t>(first + n);
    const auto candidate = wire::overlay_ipv4_candidate(id, overlay_v4_, number);
    if (!candidate || !is_free(*candidate)) continue;
    if (!is_in(request.quarantined, *candidate)) return candidate;
    if (!quarantined) quarantined = candidate;
  }
  return quarantined;
}

Result<ByteVector, IssueError> Issuer::issue(const CertificateRequest& request,
                                             const TrustStore& trust, Wall wall) const {
  if (!may_issue(request.role)) return Fail(IssueError::kNotAllowed);
  const Id id = wire::derive_id(network_, request.role, request.identity);
  const auto holder = trust.pins().holder_of_name(request.name);
  if (holder && *holder != id) return Fail(IssueError::kNameTaken);
  const auto address = request.ipv4 ? request.ipv4 : pick_address(id, request, trust);
  if (!address) return Fail(IssueError::kRangeFull);

  wire::Chain chain;
  wire::Certificate& leaf = chain.leaf;
  leaf.role = request.role;
  leaf.identity = request.identity;
  leaf.session = request.session;
  leaf.serial = next_serial(request.after_serial, wall);
  leaf.not_before_seconds = wire::unix_seconds(wall);
  const auto lifetime = request.is_ephemeral ? kEphemeralLifetime : kCertificateLifetime;
  leaf.lifetime_seconds = static_cast<std::uint32_t>(lifetime.count());
  leaf.name = request.name;
  leaf.key_binding = request.key_binding;
  leaf.ipv4 = address;
  leaf.tags = request.tags;
  leaf.enrollment = request.admission;
  leaf.is_ephemeral = request.is_ephemeral;
  leaf.succession = request.succession;
  std::ranges::sort(leaf.tags);
  if (network_key_) {
    if (request.role == Role::kHub) leaf.delegation = hub_delegation(overlay_v4_);
    wire::sign_certificate(leaf, *network_key_);
  } else {
    // A leaf must not outlive its issuer's certificate.
    const std::uint64_t end = certificate_->not_before_seconds + certificate_->lifetime_seconds;
    const std::uint64_t remaining =
        std::max(end, leaf.not_before_seconds + 1) - leaf.not_before_seconds;
    leaf.lifetime_seconds = static_cast<std::uint32_t>(std::min<std::uint64_t>(
        {remaining, leaf.lifetime_seconds, certificate_->delegation->lifetime_seconds}));
    wire::sign_certificate(leaf, network_, *hub_);
    chain.issuer = *certificate_;
  }
  return wire::to_bytes(chain);
}

void Issuer::set_certificate(const wire::Certificate& certificate) {
  if (certificate_ && certificate.delegation) certificate_ = certificate;
}

std::vector<wire::Revocations> Issuer::revoke(const std::vector<Id>& ids, Wall wall) const {
  std::vector<wire::Revocation> entries;
  for (const Id& id : ids) entries.emplace_back().id = id;
  return sign(std::move(entries), wall);
}

std::vector<wire::Revocations> Issuer::sign(std::vector<wire::Revocation> entries,
                                            Wall wall) const {
  std::vector<wire::Revocations> out;
  for (wire::Revocation& entry : entries) {
    if (out.empty() || out.back().entries.size() >= wire::kRevocationsPerMessage) {
      out.push_back({certificate_, {}});
    }
    entry.signed_seconds = wire::unix_seconds(wall);
    entry.until_seconds = entry.signed_seconds +
                          static_cast<std::uint64_t>(wire::revocation_retention(entry.id).count());
    if (network_key_) {
      wire::sign_revocation(entry, *network_key_);
    } else {
      wire::sign_revocation(entry, network_, *hub_);
    }
    out.back().entries.push_back(std::move(entry));
  }
  return out;
}

}  // namespace ginnel::node

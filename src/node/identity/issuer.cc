#include "node/identity/issuer.h"

#include <algorithm>

#include "base/reader.h"
#include "crypto/hash.h"
#include "crypto/sign.h"
#include "proto/control/identity.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

// The powers of a hub that joins later: it may let in peers and revoke, within the network's own
// range.
control::Delegation hub_delegation(const Prefix& range) {
  return {.powers = control::Delegation::kCertifyPeers | control::Delegation::kRevoke,
          .range = range,
          .lifetime_seconds = static_cast<std::uint32_t>(kCertificateLifetime.count())};
}

// The serial is the wall clock, so that any hub can renew a certificate that another one issued.
std::uint64_t next_serial(std::uint64_t last, Wall wall) {
  const std::uint64_t now = control::seconds_of(wall);
  const auto ahead = std::chrono::seconds(control::kSerialAhead).count();
  return last < now + static_cast<std::uint64_t>(ahead) ? std::max(last + 1, now) : now;
}

}  // namespace

control::RefusedCode refused_code(IssueError error) {
  using control::RefusedCode;
  switch (error) {
    case IssueError::kNameTaken: return RefusedCode::kNameTaken;
    case IssueError::kNotAllowed: return RefusedCode::kNotAllowed;
    case IssueError::kRangeFull: return RefusedCode::kInternal;
  }
  return RefusedCode::kInternal;
}

Issuer::Issuer(crypto::NetworkSecret network_key, Prefix overlay_v4)
    : network_(crypto::public_of(network_key)),
      overlay_v4_(overlay_v4),
      network_key_(std::move(network_key)) {}

Issuer::Issuer(crypto::NetworkPublic network, crypto::IdentitySecret hub, control::Certificate own)
    : network_(network), hub_(std::move(hub)), own_(std::move(own)) {
  if (own_->delegation) overlay_v4_ = own_->delegation->range;
}

bool Issuer::may_issue(Role role) const {
  return network_key_ || (own_->delegation && own_->delegation->may_certify(role));
}

void Issuer::hide_choice(const crypto::IdentitySecret& secret) {
  const auto hash = crypto::blake2s_256({bytes_of("ginnel addr choice v1"), secret.bytes()});
  choice_ = Reader(hash).array<crypto::kSipKeyBytes>();
}

std::optional<Address> Issuer::pick_address(const Id& id, const CertificateRequest& request,
                                            const Trust& trust) const {
  const auto is_in = [](const std::vector<Prefix>& prefixes, const Address& address) {
    return std::ranges::any_of(prefixes, [&](const Prefix& p) { return p.contains(address); });
  };
  const auto is_free = [&](const Address& address) {
    const auto holder = trust.pins().holder_of(address);
    return !is_in(request.reserved, address) && (!holder || *holder == id);
  };
  if (request.former && overlay_v4_.contains(*request.former) && is_free(*request.former)) {
    return request.former;
  }
  const std::uint64_t first = choice_ ? crypto::siphash(*choice_, bytes_of(id.text())) : 0;
  std::optional<Address> resting;
  for (std::uint32_t n = 0; n < kAddressCandidatesMax; ++n) {
    const auto number = static_cast<std::uint32_t>(first + n);
    const auto candidate = control::overlay_ipv4_candidate(id, overlay_v4_, number);
    if (!candidate || !is_free(*candidate)) continue;
    if (!is_in(request.resting, *candidate)) return candidate;
    if (!resting) resting = candidate;
  }
  return resting;
}

Result<ByteVector, IssueError> Issuer::issue(const CertificateRequest& request, const Trust& trust,
                                             Wall wall) const {
  if (!may_issue(request.role)) return Fail(IssueError::kNotAllowed);
  const Id id = control::derive_id(network_, request.role, request.identity);
  const auto holder = trust.pins().holder_of_name(request.name);
  if (holder && *holder != id) return Fail(IssueError::kNameTaken);
  const auto address = request.ipv4 ? request.ipv4 : pick_address(id, request, trust);
  if (!address) return Fail(IssueError::kRangeFull);

  control::Chain chain;
  control::Certificate& leaf = chain.leaf;
  leaf.role = request.role;
  leaf.identity = request.identity;
  leaf.session = request.session;
  leaf.serial = next_serial(request.after_serial, wall);
  leaf.not_before_seconds = control::seconds_of(wall);
  leaf.lifetime_seconds = static_cast<std::uint32_t>(kCertificateLifetime.count());
  leaf.name = request.name;
  leaf.consent = request.consent;
  leaf.ipv4 = address;
  leaf.tags = request.tags;
  leaf.admission = request.admission;
  std::ranges::sort(leaf.tags);
  if (network_key_) {
    if (request.role == Role::kHub) leaf.delegation = hub_delegation(overlay_v4_);
    control::sign_certificate(leaf, *network_key_);
  } else {
    // The certificate ends together with ours, and is renewed after a third of its lifetime.
    const std::uint64_t end = own_->not_before_seconds + own_->lifetime_seconds;
    const std::uint64_t left = std::max(end, leaf.not_before_seconds + 1) - leaf.not_before_seconds;
    leaf.lifetime_seconds = static_cast<std::uint32_t>(
        std::min<std::uint64_t>({left, leaf.lifetime_seconds, own_->delegation->lifetime_seconds}));
    control::sign_certificate(leaf, network_, *hub_);
    chain.issuer = *own_;
  }
  return control::to_bytes(chain);
}

void Issuer::set_own(const control::Certificate& own) {
  if (own_ && own.delegation) own_ = own;
}

std::vector<control::Revocations> Issuer::revoke(const std::vector<Id>& ids, Wall wall) const {
  std::vector<control::Revocations> out;
  for (const Id& id : ids) {
    if (out.empty() || out.back().entries.size() >= control::kRevocationsPerMessage) {
      out.push_back({own_, {}});
    }
    control::Revocation entry;
    entry.id = id;
    entry.signed_seconds = control::seconds_of(wall);
    entry.until_seconds =
        entry.signed_seconds + static_cast<std::uint64_t>(control::revocation_kept(id).count());
    if (network_key_) {
      control::sign_revocation(entry, *network_key_);
    } else {
      control::sign_revocation(entry, network_, *hub_);
    }
    out.back().entries.push_back(std::move(entry));
  }
  return out;
}

}  // namespace ginnel::node

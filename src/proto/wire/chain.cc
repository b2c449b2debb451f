#include "proto/wire/chain.h"

#include "proto/wire/fields.h"
#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

using CertCheck = Result<void, CertError>;

CertCheck check_dates(const Certificate& c, Wall wall) {
  const std::uint64_t now = unix_seconds(wall);
  if (c.not_before_seconds > now + static_cast<std::uint64_t>(kClockGrace.count())) {
    return Fail(CertError::kNotYetValid);
  }
  if (c.serial > now + static_cast<std::uint64_t>(std::chrono::seconds(kSerialAheadMax).count())) {
    return Fail(CertError::kNotYetValid);
  }
  if (now >= c.not_before_seconds && now - c.not_before_seconds >= c.lifetime_seconds) {
    return Fail(CertError::kExpired);
  }
  return {};
}

CertCheck check_issued_by_network(const Certificate& c, const crypto::NetworkPublic& network) {
  if (c.issuer != key_hash(network)) return Fail(CertError::kWrongIssuer);
  if (!signed_by(c, network)) return Fail(CertError::kBadSignature);
  return {};
}

CertCheck check_limits(const Certificate& leaf, const Certificate& issuer) {
  if (issuer.role != Role::kHub || !issuer.delegation) return Fail(CertError::kNotDelegated);
  if (!issuer.delegation->may_certify(leaf.role)) return Fail(CertError::kNotDelegated);
  if (leaf.delegation) return Fail(CertError::kNotDelegated);
  if (leaf.ipv4 && !issuer.delegation->range.contains(*leaf.ipv4)) {
    return Fail(CertError::kOutOfRange);
  }
  if (leaf.lifetime_seconds > issuer.delegation->lifetime_seconds) {
    return Fail(CertError::kLifetimeTooLong);
  }
  return {};
}

CertCheck check_issued_by_hub(const Chain& chain, const crypto::NetworkPublic& network) {
  const Certificate& issuer = *chain.issuer;
  if (chain.leaf.issuer != key_hash(issuer.identity)) return Fail(CertError::kWrongIssuer);
  if (const auto ok = check_issued_by_network(issuer, network); !ok) return ok;
  if (!signed_by(chain.leaf, network, issuer.identity)) return Fail(CertError::kBadSignature);
  return check_limits(chain.leaf, issuer);
}

}  // namespace

Result<Chain, Drop> parse_chain(ConstBytes bytes) {
  Reader r(bytes);
  const std::size_t count = r.u8();
  if (count == 0) return parse_error(r);
  if (count > 2) return Fail(Drop::kTooMany);
  Chain chain;
  for (std::size_t i = 0; i < count; ++i) {
    const ConstBytes blob = read_blob16(r);
    if (!r.ok()) return Fail(Drop::kTooShort);
    auto certificate = parse_certificate(blob);
    if (!certificate) return Fail(certificate.error());
    if (i == 0) {
      chain.leaf = *std::move(certificate);
    } else {
      chain.issuer = *std::move(certificate);
    }
  }
  return finish(r, std::move(chain));
}

void encode(const Chain& chain, Writer& w) {
  w.u8(chain.issuer ? 2 : 1);
  write_blob16(w, to_bytes(chain.leaf));
  if (chain.issuer) write_blob16(w, to_bytes(*chain.issuer));
}

ConstBytes leaf_bytes(ConstBytes chain) {
  Reader r(chain.subspan(1));
  return read_blob16(r);
}

Result<VerifiedChain, CertError> verify_chain(const Chain& chain,
                                              const crypto::NetworkPublic& network, Wall wall) {
  const auto issued = chain.issuer ? check_issued_by_hub(chain, network)
                                   : check_issued_by_network(chain.leaf, network);
  if (!issued) return Fail(issued.error());
  if (!has_valid_key_binding(chain.leaf, network)) return Fail(CertError::kBadKeyBinding);
  const auto& succession = chain.leaf.succession;
  if (succession && !verify_succession(*succession, chain.leaf.identity, network))
    return Fail(CertError::kBadSignature);
  if (const auto ok = check_dates(chain.leaf, wall); !ok) return Fail(ok.error());
  VerifiedChain out;
  out.id = derive_id(network, chain.leaf.role, chain.leaf.identity);
  out.overlay_ipv6 = certified_ipv6(chain.leaf, network);
  if (!chain.issuer) return out;
  if (const auto ok = check_dates(*chain.issuer, wall); !ok) return Fail(ok.error());
  out.issuer = derive_id(network, chain.issuer->role, chain.issuer->identity);
  return out;
}

}  // namespace ginnel::wire

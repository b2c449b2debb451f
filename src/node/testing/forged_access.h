// ACL rules and attribute overrides forged without the network key.
#pragma once
#include "node/identity/local_identity.h"
#include "proto/acl/messages.h"

namespace ginnel::node {

// Rules that would block all traffic.
inline acl::SignedRules forged_rules(Rng& rng) {
  acl::SignedRules out{.version = rng.u64(), .confirmed = {acl::Rule{}}};
  out.sign_with(crypto::NetworkSecret::generate(rng));
  return out;
}

// Returns a rename signed by `signer` instead of the required network key. Its version matches the
// tests' start time.
inline acl::AttributeOverride forged_name(const LocalIdentity& signer, const Id& target) {
  acl::AttributeOverride out{target, acl::AttributeOverride::Kind::kName, 1'700'000'001'000'000};
  out.name = "nobody";
  out.signer = signer.chain;
  out.signature = crypto::sign(signer.identity, out.signed_bytes(signer.network));
  return out;
}

}  // namespace ginnel::node

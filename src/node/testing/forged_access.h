// RULES and AMENDMENT of a node that does not hold the network key.
#pragma once
#include "node/identity/own_identity.h"
#include "proto/access/amendment.h"
#include "proto/access/messages.h"

namespace ginnel::node {

// They would stop all traffic.
inline access::SignedRules forged_rules(Rng& rng) {
  access::SignedRules out{.version = rng.u64(), .confirmed = {access::Rule{}}};
  out.sign_with(crypto::NetworkSecret::generate(rng));
  return out;
}

// Not even a hub may rename a node. The version is the time at which the nodes of tests start.
inline access::Amendment forged_name(const OwnIdentity& by, const Id& of) {
  access::Amendment out{of, access::Amendment::Kind::kName, 1'700'000'001'000'000};
  out.name = "nobody";
  out.signer = by.chain;
  out.signature = crypto::sign(by.identity, out.signed_bytes(by.network));
  return out;
}

}  // namespace ginnel::node

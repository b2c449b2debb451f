// An offer that claims all traffic, and the address of another node.
#pragma once
#include "base/rng.h"
#include "node/identity/own_identity.h"
#include "proto/control/offer.h"

namespace ginnel::node {

inline control::Offer forged_offer(const OwnIdentity& speaker, const Id& victim, Rng& rng) {
  const Address address = control::overlay_ipv6(speaker.network, victim);
  control::Offer out{.role = speaker.role,
                     .serial = rng.u64(),
                     .routes = {kAllIpv4, Prefix::host(address)},
                     .guests = {{"alice", {address}}},
                     .granted = rng.u64()};
  control::sign_offer(out, speaker.identity, speaker.network);
  return out;
}

}  // namespace ginnel::node

// An endpoint at which a node may be reachable.
#pragma once
#include <cstddef>
#include <cstdint>

#include "base/address.h"

namespace ginnel::wire {

inline constexpr std::size_t kCandidatesMax = 16;  // longer lists are rejected

enum class CandidateKind : std::uint8_t {
  kHost = 0,             // interface address; only in CALL_ME_MAYBE, so hubs never learn it
  kServerReflexive = 1,  // observed by a hub or STUN server
  kMapped = 2,           // NAT-PMP, PCP, UPnP
  kPublic = 3,           // configured, or bound to an interface with a global address
  kPeerReflexive = 4,    // source of an authenticated packet; never encoded
};

struct Candidate {
  CandidateKind kind = CandidateKind::kHost;
  Endpoint endpoint;

  // As in CALL_ME_MAYBE.
  static void layout(auto& codec, auto& x) {
    codec(x.kind, x.endpoint);
    codec.require(x.kind <= CandidateKind::kPublic);
  }
  friend bool operator==(const Candidate&, const Candidate&) = default;
};

}  // namespace ginnel::wire

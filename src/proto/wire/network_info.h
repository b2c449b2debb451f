// A node's advertised endpoints, signed so that a hub can forward but not forge them.
//
//     0  epoch u64le    8  sequence u32le   12  candidate count u8 (<= 16), plus 128 for a relay
//        per candidate: kind u8, family u8 (4 | 6), address 4 | 16, port u16be
//     …  signature 64
#pragma once
#include <ginnel/result.h>

#include <vector>

#include "base/address.h"
#include "base/writer.h"
#include "crypto/keys.h"
#include "proto/wire/candidate.h"
#include "proto/wire/drop.h"

namespace ginnel::wire {

struct NetworkInfo {
  static constexpr std::size_t kBytesMax = 13 + kCandidatesMax * 20 + crypto::kSignatureBytes;

  std::uint64_t epoch = 0;     // identifies the node's incarnation
  std::uint32_t sequence = 0;  // increases within an epoch
  std::vector<Candidate> candidates;
  crypto::Signature signature;
  bool is_relay = false;  // offers to be a peer relay

  friend bool operator==(const NetworkInfo&, const NetworkInfo&) = default;
};

// Errors: kTooMany, kBadField (a LAN address or unknown kind).
Result<NetworkInfo, Drop> parse_network_info(ConstBytes bytes);
void encode(const NetworkInfo& info, Writer& w);
void encode_unsigned(const NetworkInfo& info, Writer& w);

void sign_network_info(NetworkInfo& info, const crypto::IdentitySecret& identity,
                       const crypto::NetworkPublic& network);
[[nodiscard]] bool verify_network_info(const NetworkInfo& info,
                                       const crypto::IdentityPublic& identity,
                                       const crypto::NetworkPublic& network);

}  // namespace ginnel::wire

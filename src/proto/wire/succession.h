// The network key's statement that a node replaces earlier identities. It is signed separately from
// the certificate that carries it, so a delegated hub can copy it on renewal but cannot forge one.
//
//     0  count u8 (1..4)    1  ids, 17 bytes each    …  signature 64
#pragma once
#include <ginnel/id.h>

#include <optional>
#include <vector>

#include "crypto/keys.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {

struct Succession {
  static constexpr std::size_t kPredecessorsMax = 4;
  static constexpr std::size_t kBytesMax = 1 + kPredecessorsMax * kIdBytes + 64;

  std::vector<Id> predecessors;  // peers, oldest first
  crypto::Signature signature;

  friend bool operator==(const Succession&, const Succession&) = default;
};

// Beyond kPredecessorsMax, keeps the first predecessor, which determines the IPv6 address, and the
// most recent ones.
Succession sign_succession(std::vector<Id> predecessors, const crypto::IdentityPublic& successor,
                           const crypto::NetworkSecret& network_key);
[[nodiscard]] bool verify_succession(const Succession& succession,
                                     const crypto::IdentityPublic& successor,
                                     const crypto::NetworkPublic& network);

std::optional<Succession> read_succession(Reader& r);
void write_succession(Writer& w, const Succession& succession);

}  // namespace ginnel::wire

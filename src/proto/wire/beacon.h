// The datagram that a node without a hub broadcasts on its LANs.
//
//     0  nonce 24   24  sealed with XChaCha20-Poly1305: port u16be, epoch u64le, certificate
//
// The key follows from the network's public key. It hides the certificate from bystanders and
// separates networks, but does not authenticate the sender.
#pragma once
#include <ginnel/result.h>

#include "crypto/aead.h"
#include "proto/wire/drop.h"

namespace ginnel::wire {

inline constexpr std::uint16_t kBeaconPort = 7699;

struct Beacon {
  std::uint16_t port = 0;  // of the node's socket
  std::uint64_t epoch = 0;
  ByteVector chain;
  friend bool operator==(const Beacon&, const Beacon&) = default;
};

crypto::SymmetricKey beacon_key(const crypto::NetworkPublic& network);
ByteVector seal_beacon(const Beacon& beacon, const crypto::SymmetricKey& key,
                       const crypto::XNonce& nonce);
// Errors: kTooShort, kBadField (another network's, or corrupt).
Result<Beacon, Drop> open_beacon(ConstBytes datagram, const crypto::SymmetricKey& key);

}  // namespace ginnel::wire

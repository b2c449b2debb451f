// Nodes to dial after a restart: a peer's `peers` row, or one of a hub's `registration/` rows.
//
// Format: version u8 = 1, then per node: session key 32, address 16, port u16be, is_relay u8,
// chain length u16le, chain.
#pragma once
#include <vector>

#include "base/address.h"
#include "base/bytes.h"
#include "base/shared_bytes.h"
#include "crypto/keys.h"

namespace ginnel::node {

struct StoredPeer {
  crypto::SessionPublic key;
  Endpoint endpoint;
  SharedBytes chain;
  bool is_relay = false;
};

ByteVector write_stored_peers(const std::vector<StoredPeer>& peers);
// Stops at the first truncated entry.
std::vector<StoredPeer> parse_stored_peers(ConstBytes stored);

}  // namespace ginnel::node

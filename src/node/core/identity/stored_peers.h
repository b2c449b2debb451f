// Nodes to dial after a restart: a peer's `peers` row, or one of a hub's `registration/` rows.
#pragma once
#include <tuple>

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
  static auto fields(auto& x) { return std::tie(x.key, x.endpoint, x.chain, x.is_relay); }
};

}  // namespace ginnel::node

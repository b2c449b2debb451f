// Derivation of node Ids and overlay addresses.
#pragma once
#include <ginnel/id.h>

#include <optional>

#include "base/address.h"
#include "crypto/keys.h"

namespace ginnel::wire {

// A truncated hash of a signing key. It identifies a key, but authenticates nothing.
using KeyHash = std::array<std::uint8_t, 8>;
KeyHash key_hash(const crypto::IdentityPublic& key);

Id derive_id(const crypto::NetworkPublic& network, Role role,
             const crypto::IdentityPublic& identity);

Address overlay_ipv6(const crypto::NetworkPublic& network, const Id& id);

// Returns the n-th candidate address for `id` in `range`, or nullopt if that is not assignable.
std::optional<Address> overlay_ipv4_candidate(const Id& id, const Prefix& range, std::uint32_t n);
// Whether it is in the range, is not its network or broadcast address, and does not end in .0 or
// .255.
bool is_assignable(const Address& address, const Prefix& range);

}  // namespace ginnel::wire

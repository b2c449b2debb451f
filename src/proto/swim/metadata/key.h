// Keys of the shared metadata store.
//
//   Key{.space = Keyspace::kShared, .name = "db/leader"}
//   Key{.space = Keyspace::kMember, .owner = "web-1", .name = "private"}
#pragma once
#include <optional>
#include <string>

#include "base/bytes.h"

namespace ginnel::swim::metadata {

enum class Keyspace : std::uint8_t {
  kShared = 1,     // writable by any authorized member
  kPublished = 2,  // a single cluster-wide value with an empty name
  kMember = 3,     // writable only by the owner; expires unless renewed
};

struct Key {
  Keyspace space = Keyspace::kShared;
  std::string owner;  // kMember only; must not contain NUL
  std::string name;

  // Encodes the keyspace byte, the NUL-terminated owner (kMember only) and the name.
  std::string wire() const;
  static std::optional<Key> from_wire(std::string_view text);
  // Whether the key is within the limits and round-trips through from_wire().
  bool is_valid() const;
  friend auto operator<=>(const Key&, const Key&) = default;
};

// The cluster-wide ID of an entry: SipHash-2-4 with a zero key. An attacker can construct
// collisions, in which case the second key is rejected.
std::uint64_t key_hash(std::string_view wire_key);

}  // namespace ginnel::swim::metadata

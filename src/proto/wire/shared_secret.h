// Derives the root key and the session preshared key from a secret shared by all nodes. The
// secret is not retained; the caller must wipe it.
#pragma once
#include <ginnel/result.h>

#include <string_view>

#include "crypto/argon2.h"

namespace ginnel::wire {

struct SharedSecretKeys {
  crypto::NetworkSecret key;       // signs the certificate of each node
  crypto::PresharedKey preshared;  // used by all sessions

  SharedSecretKeys clone() const { return {key.clone(), preshared.clone()}; }
};

// Strips surrounding whitespace from the contents of a secret file.
std::string_view trimmed_secret(std::string_view text);

// Deliberately slow (about 0.15 s). Fails with kNoMemory if 64 MiB cannot be allocated.
Result<SharedSecretKeys, crypto::Argon2Error> derive_network(ConstBytes secret);

// Minimum strength against brute-force attacks.
inline constexpr std::size_t kSecretCharactersMin = 22;  // 128 bits in base64
inline constexpr std::size_t kSecretDistinctCharsMin = 10;
inline constexpr std::size_t kSecretCharactersMax = 4096;  // a longer file is probably not a secret

enum class SecretWeakness : std::uint8_t {
  kNone,
  kEmpty,
  kShort,
  kRepetitive,
  kDictionaryWord,
  kTooLong
};
// `secret` must be trimmed. Callers should also check a system dictionary if one is available.
SecretWeakness check_secret_strength(std::string_view secret);
// Case-insensitively matches English words long enough to pass the other checks.
bool is_long_word(std::string_view secret);

}  // namespace ginnel::wire

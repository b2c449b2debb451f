// ChaCha20-Poly1305 from intel-ipsec-mb, which is faster than libcrypto with AVX-512. Internal to
// this module.
//
// The library is larger than all of Ginnel, so it is optional: it is loaded on first use, if its
// header was found at build time and the same release is installed. Thread-safe.
#pragma once
#include "crypto/keys.h"

namespace ginnel::crypto::detail {

enum class Direction { kSeal, kOpen };

// Encrypts or decrypts `in` into `out` (in place is allowed), and writes the 16-byte tag of the
// ciphertext. `nonce` has 12 bytes. Returns false, and writes nothing, without the library,
// or for a short message if the thread has had no long one since release_thread_memory().
bool ipsec_mb_aead(Direction direction, const SymmetricKey& key, ConstBytes nonce, ConstBytes in,
                   Bytes out, Bytes tag);

// Lets the tests reach the fallback. Returns true if the library is now in use.
bool enable_ipsec_mb(bool is_enabled);

}  // namespace ginnel::crypto::detail

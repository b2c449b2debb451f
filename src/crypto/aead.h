// ChaCha20-Poly1305 (RFC 8439) with counter nonces, and XChaCha20-Poly1305 with random nonces.
//
// libsodium, which needs no context, handles the first messages under a key and those with
// associated data. libcrypto handles the rest: it is faster, but needs about 1 KiB of contexts,
// allocated on first use. A mostly idle session therefore stores only its key. On processors with
// AVX-512, intel-ipsec-mb takes the place of libcrypto if it is installed.
//
// Not thread-safe. Never seal twice with the same (key, counter) pair.
#pragma once
#include <memory>

#include "crypto/keys.h"

namespace ginnel::crypto {

inline constexpr std::size_t kTagBytes = 16;
inline constexpr std::size_t kXNonceBytes = 24;
using XNonce = std::array<std::uint8_t, kXNonceBytes>;
// Counters below this value use libsodium.
inline constexpr std::uint64_t kSodiumInitialMessages = 512;

class Aead {
 public:
  explicit Aead(const SymmetricKey& key) : key_(key.clone()) {}
  // Returns an instance with the same key for use on another thread.
  Aead clone() const { return Aead(key_); }

  // Writes ciphertext || tag to `out` (in place is allowed) and returns its size. The nonce is 4
  // zero bytes followed by `counter` in little-endian order.
  std::size_t seal(std::uint64_t counter, ConstBytes aad, ConstBytes plaintext, Bytes out);

  // Writes sealed.size() - kTagBytes bytes to `out` (in place is allowed). Returns false, leaving
  // `out` unspecified, if the input is truncated or fails authentication.
  [[nodiscard]] bool open(std::uint64_t counter, ConstBytes aad, ConstBytes sealed, Bytes out);

 private:
  class Context;
  struct Deleter {
    void operator()(Context* context) const;
  };
  Context& context();

  SymmetricKey key_;
  std::unique_ptr<Context, Deleter> context_;  // created lazily
};

// As Aead, with a 24-byte nonce that may be random (draft-irtf-cfrg-xchacha).
std::size_t xaead_seal(const SymmetricKey& key, const XNonce& nonce, ConstBytes aad,
                       ConstBytes plaintext, Bytes out);
[[nodiscard]] bool xaead_open(const SymmetricKey& key, const XNonce& nonce, ConstBytes aad,
                              ConstBytes sealed, Bytes out);

}  // namespace ginnel::crypto

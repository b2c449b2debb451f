// Lazy, thread-safe initialization of libcrypto and libsodium. Internal to this module.
#pragma once
#include <openssl/evp.h>

#include "base/bytes.h"

namespace ginnel::crypto::detail {

// Cached libcrypto algorithms: fetching takes a lock and costs more than most operations. The
// OpenSSL configuration file is not loaded, so behavior does not depend on the host.
struct OpenSsl {
  const EVP_CIPHER* chacha20;
  const EVP_CIPHER* aes_128_gcm;
  const EVP_CIPHER* aes_192_gcm;
  const EVP_CIPHER* aes_256_gcm;
  const EVP_MD* blake2s_256;
  const EVP_MD* sha256;
  EVP_MAC* blake2s_mac;
  EVP_MAC* poly1305;
};
const OpenSsl& openssl();

// Selects CPU-specific implementations. Without it libsodium is correct but slow.
void init_sodium();

inline const unsigned char* raw(ConstBytes bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
inline unsigned char* raw(Bytes bytes) { return reinterpret_cast<unsigned char*>(bytes.data()); }

// Values of the `enc` argument of EVP_CipherInit_ex2.
inline constexpr int kEncrypt = 1;
inline constexpr int kDecrypt = 0;
// Calls EVP_CipherUpdate unless the input is empty, which not every cipher treats as a no-op.
bool update(EVP_CIPHER_CTX* context, unsigned char* out, ConstBytes in);

}  // namespace ginnel::crypto::detail

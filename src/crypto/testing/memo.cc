// Memoizes libsodium's public-key operations in simulations, via the linker's --wrap. Both
// ends of a handshake derive the same secret and all nodes verify the same signatures. Results are
// unchanged, so runs stay reproducible.
#include "crypto/testing/memo.h"

#include <algorithm>
#include <array>
#include <string>
#include <unordered_map>

namespace {

// The cache is cleared when full.
constexpr std::size_t kEntriesMax = 1 << 16;

using Key = std::array<unsigned char, 32>;

std::string bytes_at(const unsigned char* data, std::size_t size = sizeof(Key)) {
  return {reinterpret_cast<const char*>(data), size};
}

template <class T>
class Memo {
 public:
  const T* find(const std::string& cache_key) const {
    const auto it = entries_.find(cache_key);
    return it == entries_.end() ? nullptr : &it->second;
  }
  void add(const std::string& cache_key, const T& value) {
    if (entries_.size() == kEntriesMax) entries_.clear();
    entries_.emplace(cache_key, value);
  }

 private:
  std::unordered_map<std::string, T> entries_;
};

// Unsynchronized: simulations are single-threaded.
Memo<Key> public_keys;     // by secret key
Memo<Key> shared_secrets;  // by unordered pair of public keys
Memo<int> verified;        // by signature, key and message

std::uint64_t operations = 0;

}  // namespace

std::uint64_t ginnel::crypto::testing::public_key_operations() { return operations; }

extern "C" {

int __real_crypto_scalarmult_curve25519_base(unsigned char* out, const unsigned char* secret);
int __real_crypto_scalarmult_curve25519(unsigned char* out, const unsigned char* secret,
                                        const unsigned char* peer_public);
int __real_crypto_sign_ed25519_verify_detached(const unsigned char* signature,
                                               const unsigned char* message,
                                               unsigned long long size, const unsigned char* key);

int __wrap_crypto_scalarmult_curve25519_base(unsigned char* out, const unsigned char* secret) {
  ++operations;
  const std::string cache_key = bytes_at(secret);
  if (const Key* cached = public_keys.find(cache_key)) {
    std::ranges::copy(*cached, out);
    return 0;
  }
  const int result = __real_crypto_scalarmult_curve25519_base(out, secret);
  Key value;
  std::copy_n(out, value.size(), value.begin());
  public_keys.add(cache_key, value);
  return result;
}

int __wrap_crypto_scalarmult_curve25519(unsigned char* out, const unsigned char* secret,
                                        const unsigned char* peer_public) {
  ++operations;
  const Key* own_public = public_keys.find(bytes_at(secret));
  if (!own_public) return __real_crypto_scalarmult_curve25519(out, secret, peer_public);
  const auto [lower, higher] = std::minmax({bytes_at(own_public->data()), bytes_at(peer_public)});
  const std::string cache_key = lower + higher;
  if (const Key* cached = shared_secrets.find(cache_key)) {
    std::ranges::copy(*cached, out);
    return 0;
  }
  const int result = __real_crypto_scalarmult_curve25519(out, secret, peer_public);
  Key value;
  std::copy_n(out, value.size(), value.begin());
  if (result == 0) shared_secrets.add(cache_key, value);
  return result;
}

int __wrap_crypto_sign_ed25519_verify_detached(const unsigned char* signature,
                                               const unsigned char* message,
                                               unsigned long long size, const unsigned char* key) {
  constexpr std::size_t kSignatureBytes = 64;
  ++operations;
  const std::string cache_key = bytes_at(signature, kSignatureBytes) + bytes_at(key) +
                                bytes_at(message, static_cast<std::size_t>(size));
  if (const int* cached = verified.find(cache_key)) return *cached;
  const int result = __real_crypto_sign_ed25519_verify_detached(signature, message, size, key);
  verified.add(cache_key, result);
  return result;
}

}  // extern "C"

// Memoizes libsodium's public-key operations in simulator binaries, via the linker's --wrap. Both
// ends of a handshake derive the same secret and all nodes verify the same signatures. Results are
// unchanged, so runs stay reproducible.
#include <array>
#include <unordered_map>

#include "sim/world/trace.h"

namespace ginnel::sim {
namespace {

// The cache is cleared when full.
constexpr std::size_t kEntriesMax = 1 << 16;

using Key = std::array<unsigned char, 32>;

ConstBytes bytes_at(const unsigned char* data, std::size_t size) {
  return std::as_bytes(std::span(data, size));
}
std::uint64_t hash_at(const unsigned char* data) { return hash_of(bytes_at(data, sizeof(Key))); }

template <class T>
class Memo {
 public:
  const T* find(std::uint64_t cache_key) const {
    const auto it = entries_.find(cache_key);
    return it == entries_.end() ? nullptr : &it->second;
  }
  void add(std::uint64_t cache_key, const T& value) {
    if (entries_.size() == kEntriesMax) entries_.clear();
    entries_.emplace(cache_key, value);
  }

 private:
  std::unordered_map<std::uint64_t, T> entries_;
};

// Unsynchronized: the simulator is single-threaded.
Memo<Key> public_keys;     // by secret key
Memo<Key> shared_secrets;  // by unordered pair of public keys
Memo<int> verified;        // by signature, key and message

}  // namespace
}  // namespace ginnel::sim

extern "C" {

using ginnel::sim::bytes_at;
using ginnel::sim::hash_at;
using ginnel::sim::Key;

int __real_crypto_scalarmult_curve25519_base(unsigned char* out, const unsigned char* secret);
int __real_crypto_scalarmult_curve25519(unsigned char* out, const unsigned char* secret,
                                        const unsigned char* peer_public);
int __real_crypto_sign_ed25519_verify_detached(const unsigned char* signature,
                                               const unsigned char* message,
                                               unsigned long long size, const unsigned char* key);

int __wrap_crypto_scalarmult_curve25519_base(unsigned char* out, const unsigned char* secret) {
  const std::uint64_t cache_key = hash_at(secret);
  if (const Key* cached = ginnel::sim::public_keys.find(cache_key)) {
    std::ranges::copy(*cached, out);
    return 0;
  }
  const int result = __real_crypto_scalarmult_curve25519_base(out, secret);
  Key value;
  std::copy_n(out, value.size(), value.begin());
  ginnel::sim::public_keys.add(cache_key, value);
  return result;
}

int __wrap_crypto_scalarmult_curve25519(unsigned char* out, const unsigned char* secret,
                                        const unsigned char* peer_public) {
  const Key* own_public = ginnel::sim::public_keys.find(hash_at(secret));
  if (!own_public) return __real_crypto_scalarmult_curve25519(out, secret, peer_public);
  const std::uint64_t cache_key = hash_at(own_public->data()) ^ hash_at(peer_public);
  if (const Key* cached = ginnel::sim::shared_secrets.find(cache_key)) {
    std::ranges::copy(*cached, out);
    return 0;
  }
  const int result = __real_crypto_scalarmult_curve25519(out, secret, peer_public);
  Key value;
  std::copy_n(out, value.size(), value.begin());
  if (result == 0) ginnel::sim::shared_secrets.add(cache_key, value);
  return result;
}

int __wrap_crypto_sign_ed25519_verify_detached(const unsigned char* signature,
                                               const unsigned char* message,
                                               unsigned long long size, const unsigned char* key) {
  constexpr std::size_t kSignatureBytes = 64;
  const std::array<std::uint64_t, 3> parts{
      ginnel::sim::hash_of(bytes_at(signature, kSignatureBytes)),
      ginnel::sim::hash_of(bytes_at(message, size)), hash_at(key)};
  const std::uint64_t cache_key = ginnel::sim::hash_of(std::as_bytes(std::span(parts)));
  if (const int* cached = ginnel::sim::verified.find(cache_key)) return *cached;
  const int result = __real_crypto_sign_ed25519_verify_detached(signature, message, size, key);
  ginnel::sim::verified.add(cache_key, result);
  return result;
}

}  // extern "C"

#include "crypto/aead.h"

#include <openssl/evp.h>
#include <sodium/crypto_aead_chacha20poly1305.h>
#include <sodium/crypto_aead_xchacha20poly1305.h>
#include <sodium/crypto_verify_16.h>
#include <sodium/utils.h>

#include "base/assert.h"
#include "base/writer.h"
#include "crypto/ipsec_mb.h"
#include "crypto/libraries.h"

namespace ginnel::crypto {

using detail::kEncrypt;
using detail::raw;
using detail::update;

namespace {

constexpr std::size_t kNonceBytes = 12;

// RFC 8439 section 2.8: the nonce is a 32-bit constant, then the 64-bit counter.
std::array<std::byte, kNonceBytes> make_nonce(std::uint64_t counter) {
  std::array<std::byte, kNonceBytes> out{};
  Writer(out).zeros(4).u64le(counter);
  return out;
}

bool use_sodium(std::uint64_t counter, ConstBytes aad) {
  return counter < kSodiumInitialMessages || !aad.empty();
}

}  // namespace

// The construction of RFC 8439 section 2.8, without associated data, from libcrypto's ChaCha20 and
// Poly1305. libcrypto's own AEAD generates the Poly1305 key and a partial last block in separate
// passes, each of which costs almost as much as eight blocks in one SIMD pass.
class Aead::Context {
 public:
  explicit Context(const SymmetricKey& key) {
    GINNEL_ASSERT(cipher_ && mac_);
    GINNEL_ASSERT(EVP_CipherInit_ex2(cipher_.get(), detail::openssl().chacha20, key.raw(), nullptr,
                                     kEncrypt, nullptr) == 1);
  }

  void seal(std::uint64_t counter, ConstBytes plaintext, Bytes out) {
    alignas(kBlockBytes) Scratch scratch;
    finish(start(counter, plaintext, scratch), plaintext, out);
    authenticate(out.first(plaintext.size()), out.subspan(plaintext.size(), kTagBytes));
  }

  bool open(std::uint64_t counter, ConstBytes ciphertext, ConstBytes tag, Bytes out) {
    alignas(kBlockBytes) Scratch scratch;
    const ConstBytes head = start(counter, ciphertext, scratch);
    std::array<std::byte, kTagBytes> expected;
    authenticate(ciphertext, expected);
    if (crypto_verify_16(raw(ConstBytes(expected)), raw(tag)) != 0) return false;
    finish(head, ciphertext, out);
    return true;
  }

 private:
  static constexpr std::size_t kBlockBytes = 64;
  static constexpr std::size_t kMacKeyBytes = 32;
  // Block 0 and an Ethernet-sized packet.
  using Scratch = std::array<std::byte, 24 * kBlockBytes>;

  // Keys the MAC with block 0, and in the same pass encrypts or decrypts as much of `in` as fits
  // into `scratch`. Returns that part.
  ConstBytes start(std::uint64_t counter, ConstBytes in, Bytes scratch) {
    const std::size_t size = std::min(in.size(), scratch.size() - kBlockBytes);
    const Bytes blocks = scratch.first((size + 2 * kBlockBytes - 1) / kBlockBytes * kBlockBytes);
    const Bytes head = blocks.subspan(kBlockBytes, size);
    std::ranges::fill(blocks.first(kBlockBytes), std::byte{0});
    std::ranges::fill(blocks.last(kBlockBytes), std::byte{0});
    std::copy_n(in.data(), size, head.data());

    std::array<std::byte, 4 + kNonceBytes> iv{};  // the block number, then the nonce
    std::ranges::copy(make_nonce(counter), iv.begin() + 4);
    GINNEL_ASSERT(EVP_CipherInit_ex2(cipher_.get(), nullptr, nullptr, raw(ConstBytes(iv)), kEncrypt,
                                     nullptr) == 1);
    GINNEL_ASSERT(update(cipher_.get(), raw(blocks), blocks));
    GINNEL_ASSERT(EVP_MAC_init(mac_.get(), raw(blocks), kMacKeyBytes, nullptr) == 1);
    sodium_memzero(blocks.data(), kMacKeyBytes);
    return head;
  }

  // Writes the result of start(), followed by that for the rest of `in`.
  void finish(ConstBytes head, ConstBytes in, Bytes out) {
    std::copy_n(head.data(), head.size(), out.data());
    GINNEL_ASSERT(update(cipher_.get(), raw(out.subspan(head.size())), in.subspan(head.size())));
  }

  void authenticate(ConstBytes ciphertext, Bytes tag) {
    // Padding to 16 bytes, then the lengths of the associated data and the ciphertext.
    std::array<std::byte, 32> buffer{};
    Writer(Bytes(buffer).last(8)).u64le(ciphertext.size());
    const ConstBytes trailer = ConstBytes(buffer).last(16 + (16 - ciphertext.size() % 16) % 16);
    for (const ConstBytes part : {ciphertext, trailer})
      GINNEL_ASSERT(EVP_MAC_update(mac_.get(), raw(part), part.size()) == 1);
    std::size_t written = 0;
    GINNEL_ASSERT(EVP_MAC_final(mac_.get(), raw(tag), &written, tag.size()) == 1);
  }

  std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> cipher_{EVP_CIPHER_CTX_new(),
                                                                          EVP_CIPHER_CTX_free};
  std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)> mac_{
      EVP_MAC_CTX_new(detail::openssl().poly1305), EVP_MAC_CTX_free};
};

void Aead::Deleter::operator()(Context* context) const { delete context; }

Aead::Context& Aead::context() {
  if (!context_) context_.reset(new Context(key_));
  return *context_;
}

std::size_t Aead::seal(std::uint64_t counter, ConstBytes aad, ConstBytes plaintext, Bytes out) {
  GINNEL_ASSERT(out.size() >= plaintext.size() + kTagBytes);
  const auto nonce = make_nonce(counter);
  if (use_sodium(counter, aad)) {
    detail::init_sodium();
    crypto_aead_chacha20poly1305_ietf_encrypt(raw(out), nullptr, raw(plaintext), plaintext.size(),
                                              raw(aad), aad.size(), nullptr, raw(ConstBytes(nonce)),
                                              key_.raw());
  } else if (!detail::ipsec_mb_aead(detail::Direction::kSeal, key_, nonce, plaintext, out,
                                    out.subspan(plaintext.size(), kTagBytes))) {
    context().seal(counter, plaintext, out);
  }
  return plaintext.size() + kTagBytes;
}

bool Aead::open(std::uint64_t counter, ConstBytes aad, ConstBytes sealed, Bytes out) {
  if (sealed.size() < kTagBytes) return false;
  const ConstBytes ciphertext = sealed.first(sealed.size() - kTagBytes);
  GINNEL_ASSERT(out.size() >= ciphertext.size());
  const auto nonce = make_nonce(counter);
  if (!use_sodium(counter, aad)) {
    const ConstBytes tag = sealed.last(kTagBytes);
    std::array<std::byte, kTagBytes> expected;
    if (!detail::ipsec_mb_aead(detail::Direction::kOpen, key_, nonce, ciphertext, out, expected))
      return context().open(counter, ciphertext, tag, out);
    if (crypto_verify_16(raw(ConstBytes(expected)), raw(tag)) == 0) return true;
    sodium_memzero(out.data(), ciphertext.size());  // which would reveal the key stream
    return false;
  }
  detail::init_sodium();
  return crypto_aead_chacha20poly1305_ietf_decrypt(raw(out), nullptr, nullptr, raw(sealed),
                                                   sealed.size(), raw(aad), aad.size(),
                                                   raw(ConstBytes(nonce)), key_.raw()) == 0;
}

std::size_t xaead_seal(const SymmetricKey& key, const XNonce& nonce, ConstBytes aad,
                       ConstBytes plaintext, Bytes out) {
  GINNEL_ASSERT(out.size() >= plaintext.size() + kTagBytes);
  detail::init_sodium();
  unsigned long long written = 0;
  crypto_aead_xchacha20poly1305_ietf_encrypt(raw(out), &written, raw(plaintext), plaintext.size(),
                                             raw(aad), aad.size(), nullptr, nonce.data(),
                                             key.raw());
  return static_cast<std::size_t>(written);
}

bool xaead_open(const SymmetricKey& key, const XNonce& nonce, ConstBytes aad, ConstBytes sealed,
                Bytes out) {
  if (sealed.size() < kTagBytes) return false;
  GINNEL_ASSERT(out.size() >= sealed.size() - kTagBytes);
  detail::init_sodium();
  unsigned long long written = 0;
  return crypto_aead_xchacha20poly1305_ietf_decrypt(raw(out), &written, nullptr, raw(sealed),
                                                    sealed.size(), raw(aad), aad.size(),
                                                    nonce.data(), key.raw()) == 0;
}

}  // namespace ginnel::crypto

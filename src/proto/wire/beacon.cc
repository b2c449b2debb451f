#include "proto/wire/beacon.h"

#include "base/reader.h"
#include "base/writer.h"
#include "crypto/hash.h"

namespace ginnel::wire {
namespace {

constexpr std::size_t kBeaconFixedBytes = 10;
constexpr std::size_t kBeaconSealBytes = crypto::kXNonceBytes + crypto::kTagBytes;

}  // namespace

crypto::SymmetricKey beacon_key(const crypto::NetworkPublic& network) {
  const crypto::Digest key = crypto::hmac(network.bytes(), {bytes_of("ginnel beacon")});
  return crypto::SymmetricKey::from(key)->clone();
}

ByteVector seal_beacon(const Beacon& beacon, const crypto::SymmetricKey& key,
                       const crypto::XNonce& nonce) {
  ByteVector plaintext(kBeaconFixedBytes + beacon.chain.size());
  Writer(plaintext).u16be(beacon.port).u64le(beacon.epoch).put(beacon.chain);
  ByteVector out(kBeaconSealBytes + plaintext.size());
  Writer(out).array(nonce);
  crypto::xaead_seal(key, nonce, {}, plaintext, Bytes(out).subspan(crypto::kXNonceBytes));
  return out;
}

Result<Beacon, Drop> open_beacon(ConstBytes datagram, const crypto::SymmetricKey& key) {
  if (datagram.size() < kBeaconSealBytes + kBeaconFixedBytes) return Fail(Drop::kTooShort);
  Reader sealed(datagram);
  const auto nonce = sealed.array<crypto::kXNonceBytes>();
  ByteVector plaintext(datagram.size() - kBeaconSealBytes);
  if (!crypto::xaead_open(key, nonce, {}, sealed.rest(), plaintext)) return Fail(Drop::kBadField);
  Reader r(plaintext);
  return Beacon{r.u16be(), r.u64le(), to_vector(r.rest())};
}

}  // namespace ginnel::wire

#include "base/assert.h"
#include "proto/wire/beacon.h"

using namespace ginnel;

// The input is tried as a datagram, and as the plaintext of one.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes bytes = std::as_bytes(std::span(data, size));
  const crypto::SymmetricKey key = wire::beacon_key({});
  (void)wire::open_beacon(bytes, key);
  ByteVector sealed(crypto::kXNonceBytes + size + crypto::kTagBytes);
  crypto::xaead_seal(key, {}, {}, bytes, Bytes(sealed).subspan(crypto::kXNonceBytes));
  if (const auto beacon = wire::open_beacon(sealed, key))
    GINNEL_ASSERT(wire::seal_beacon(*beacon, key, {}) == sealed);
  return 0;
}

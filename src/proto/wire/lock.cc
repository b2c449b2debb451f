#include "proto/wire/lock.h"

#include <algorithm>

#include "crypto/sign.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

ByteVector grant_bytes(const crypto::NetworkPublic& network, const LockGrant& grant) {
  std::array<std::byte, 8 + kIdBytes> fixed{};
  Writer w(fixed);
  w.u64le(grant.fence);
  write_id(w, grant.holder);
  return make_signing_input("ginnel lock v1", {network.bytes(), fixed, bytes_of(grant.name)});
}

}  // namespace

bool is_lock_name(std::string_view text) {
  return !text.empty() && text.size() <= kLockNameBytesMax &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

crypto::Signature sign_grant(const crypto::IdentitySecret& hub,
                             const crypto::NetworkPublic& network, const LockGrant& grant) {
  return crypto::sign(hub, grant_bytes(network, grant));
}

bool verify_grant(const crypto::IdentityPublic& hub, const crypto::NetworkPublic& network,
                  const LockGrant& grant, const crypto::Signature& signature) {
  return crypto::verify(hub, grant_bytes(network, grant), signature);
}

}  // namespace ginnel::wire

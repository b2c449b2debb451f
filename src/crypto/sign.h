// Ed25519 signatures (RFC 8032) for identity and root keys. Never allocates.
#pragma once
#include "crypto/keys.h"

namespace ginnel::crypto {

IdentityPublic derive_public_key(const IdentitySecret& seed);
NetworkPublic derive_public_key(const NetworkSecret& seed);

// Deterministic: the same message gives the same signature.
Signature sign(const IdentitySecret& seed, ConstBytes message);
Signature sign(const NetworkSecret& seed, ConstBytes message);

// Strict: small-order keys and non-canonical encodings do not verify.
[[nodiscard]] bool verify(const IdentityPublic& key, ConstBytes message,
                          const Signature& signature);
[[nodiscard]] bool verify(const NetworkPublic& key, ConstBytes message, const Signature& signature);

}  // namespace ginnel::crypto

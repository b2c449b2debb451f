// The identity of this node: its two keys, its network, and the certificate that binds them.
#pragma once
#include "crypto/dh.h"
#include "crypto/sign.h"
#include "node/core/identity/peer_record.h"
#include "proto/wire/identity.h"

namespace ginnel::node {

struct LocalIdentity {
  Role role = Role::kPeer;
  crypto::IdentitySecret identity;
  crypto::SessionSecret session;
  crypto::NetworkPublic network;
  ByteVector chain;  // empty until enrolled
  // Set by create_network(), and in a shared-secret network. A running node does not use it.
  std::optional<crypto::NetworkSecret> root_key;
  // WireGuard preshared key for all sessions in a shared-secret network.
  std::optional<crypto::PresharedKey> preshared{};
  std::optional<records::SigningKey> admin_key{};  // see AdminSigner::set_key()

  bool uses_shared_secret() const { return preshared.has_value(); }
  Id id() const { return wire::derive_id(network, role, crypto::derive_public_key(identity)); }
  LocalIdentity clone() const {
    LocalIdentity out{role, identity.clone(), session.clone(), network, chain, {}, {}};
    if (preshared) out.preshared = preshared->clone();
    if (root_key) out.root_key = root_key->clone();
    if (admin_key) out.admin_key = admin_key->clone();
    return out;
  }
};

}  // namespace ginnel::node

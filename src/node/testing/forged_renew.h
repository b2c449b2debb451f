// An otherwise valid RENEW for a session key that the sender does not own.
#pragma once
#include "node/identity/local_identity.h"

namespace ginnel::node {

inline wire::Renew forged_renew(const LocalIdentity& sender, const crypto::SessionPublic& key,
                                const crypto::SessionPublic& hub) {
  wire::Renew out;
  (void)wire::prove_possession(out, sender.session, crypto::derive_public_key(sender.identity),
                               sender.network, hub);
  out.session = key;
  const auto chain = wire::parse_chain(sender.chain);
  const std::string name = chain ? chain->leaf.name : "";
  out.key_binding = wire::sign_key_binding(sender.identity, sender.network, {key, name}, 1);
  return out;
}

}  // namespace ginnel::node

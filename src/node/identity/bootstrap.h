// Creates a network and its first hub: the keys, and a certificate that the network key signs.
#pragma once
#include "node/identity/issuer.h"
#include "node/identity/local_identity.h"

namespace ginnel::node {

struct CreateNetworkOptions {
  std::string name;  // the hub's name
  Prefix overlay_v4;
};

// Returns the first hub's identity, including the network key. Fails like Issuer::issue().
Result<LocalIdentity, IssueError> create_network(const CreateNetworkOptions& options, Rng& rng,
                                                 Wall wall);

// Returns the `election` record that makes the first hub the only voter. Call it only when creating
// the network: a second use can produce two Masters.
ByteVector bootstrap_election(const crypto::NetworkSecret& network_key,
                              const crypto::IdentitySecret& key);
inline ByteVector bootstrap_election(const LocalIdentity& first_hub) {
  return bootstrap_election(*first_hub.network_key, first_hub.identity);
}

// Builds a request for the holder's keys and `name`, with a signed key binding.
CertificateRequest make_certificate_request(const LocalIdentity& holder, std::string name,
                                            Wall wall);

// Generates identity and session keys. The chain stays empty until a hub certifies them.
LocalIdentity make_identity(Role role, const crypto::NetworkPublic& network, Rng& rng);

}  // namespace ginnel::node

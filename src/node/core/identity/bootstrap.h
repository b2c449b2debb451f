// Creates a network and its first hub, or a member of a shared-secret network.
#pragma once
#include <functional>
#include "node/core/identity/local_identity.h"

namespace ginnel::node {

// The number of addresses that are tried before the range counts as full.
inline constexpr std::uint32_t kAddressCandidatesMax = 4096;

// Returns the first free one of the Id's candidate addresses, counting from `first`.
std::optional<Address> find_free_address(const Id& id, const Prefix& range,
                                         const std::function<bool(const Address&)>& is_free,
                                         std::uint32_t first = 0);

struct CreateNetworkOptions {
  std::string name;  // of the node, and of the admin key
  Prefix overlay_v4;
  std::string network_name = "home";
};

// Generates identity and session keys. The chain stays empty until the node enrolls.
LocalIdentity make_identity(Role role, const crypto::NetworkPublic& network, Rng& rng);

// Returns a certificate with a direct invitation, for an identity that has the root key. Without an
// admin key, as in a shared-secret network, the root key serves as one. Returns nullopt if the name
// is invalid or the range has no addresses.
std::optional<ByteVector> certify_directly(const LocalIdentity& own,
                                           const CreateNetworkOptions& options, Wall wall);

// Returns the first hub's identity, with the root key and an admin key. Fails like
// certify_directly().
std::optional<LocalIdentity> create_network(const CreateNetworkOptions& options, Rng& rng,
                                            Wall wall);

// Certifies `founder`, which has both keys, together with a new first hub. Returns that hub's
// identity, which has neither. Fails like certify_directly().
std::optional<LocalIdentity> certify_with_hub(LocalIdentity& founder,
                                              const CreateNetworkOptions& options,
                                              const std::string& hub_name, Rng& rng, Wall wall);

// Returns the record that puts a new network at the newest level. The root key of `founder` signs
// it, so that removing the first admin key cannot void it.
records::RecordPtr bootstrap_level(const LocalIdentity& founder);

// Returns the `election` row that makes the first hub the only voter. Call it only when creating
// the network: a second use can produce two Masters.
ByteVector bootstrap_election(const LocalIdentity& first_hub);

}  // namespace ginnel::node

// How the policy's selectors see a WireGuard client.
#pragma once
#include "node/core/services.h"

namespace ginnel::node {

inline acl::Principal client_principal(const WgClientList::Client& client,
                                       const NameResolver& names) {
  const auto holder = names.holder_of(client.name);
  return {.name = client.name,
          .tags = client.tags,
          .addresses = client.addresses,
          .holds_name = holder && holder->addresses == client.addresses,
          .owner = client.tenure.owner.name};
}

}  // namespace ginnel::node

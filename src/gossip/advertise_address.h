// Selects the address to advertise when a member binds to a wildcard address.
#pragma once
#include <ginnel/error.h>

#include <vector>

#include "io/network_state.h"

namespace ginnel::gossip {

// Returns the host's private IPv4 address. If there are several (e.g. with a Docker bridge),
// prefers the default route's interface. Falls back to IPv6 if `bind` is IPv6. Fails with kUsage,
// listing the candidates, unless the result is unique.
Result<Address, Error> detect_advertise_address(const Address& bind);

// The same selection, for given addresses and routes.
Result<Address, Error> choose_address(const std::vector<io::InterfaceAddress>& addresses,
                                      const std::vector<io::Route>& routes, const Address& bind);

}  // namespace ginnel::gossip

// Queries the kernel's connection tracking. Needs CAP_NET_ADMIN.
#pragma once
#include <optional>

#include "base/address.h"
#include "io/linux/port_owner.h"

namespace ginnel::daemon {

// Returns where a flow was going before NAT led it to `server`, which sees it come from `client`.
std::optional<Endpoint> original_destination(io::Transport transport, const Endpoint& client,
                                             const Endpoint& server);

}  // namespace ginnel::daemon

// Decides what must bypass the tunnel for it to come up; see docs/design/host-network.md.
#pragma once
#include "daemon/host_network/firewall.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

// `routers` holds the router in use for each range. Omits the names of time servers. Event loop
// thread only.
RecoveryTraffic recovery_traffic(runtime::Engine& engine, const Firewall& firewall,
                                 const std::map<Prefix, Id>& routers);

}  // namespace ginnel::daemon

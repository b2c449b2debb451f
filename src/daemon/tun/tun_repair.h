// Restores the TUN device's addresses, routes, MTU and link state.
#pragma once
#include "daemon/host_network/repair_log.h"
#include "daemon/tun/tun_link.h"
#include "runtime/engine/host_network.h"

namespace ginnel::daemon {

// Reads the host's state again before it acts on `cached`.
Repair repair_device(const TunLink& tun, const runtime::HostNetwork& cached);

}  // namespace ginnel::daemon

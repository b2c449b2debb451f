// Decides whether there is a router to ask for a port, and which one.
#pragma once
#include "io/network_state.h"
#include "proto/portmap/lease.h"

namespace ginnel::portmap {

// The gateway of the default route on `uplink`, and our address on its LAN. `socket` is where the
// node listens. nullopt: there is no such gateway, the host has a public address there, or the
// socket does not listen there.
std::optional<Lan> find_lan(std::span<const io::InterfaceAddress> addresses,
                            std::span<const io::Route> routes, io::InterfaceIndex uplink,
                            const Endpoint& socket);

}  // namespace ginnel::portmap

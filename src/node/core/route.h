// A packet's next hop: directly from a local socket, or through a hub's relay.
//
// An unreachable hub is itself reached through another hub's relay, so packets to its nodes carry
// two relay headers, the outer one for the nearer hub.
//
// The WireGuard and path layers see only a PathId and an endpoint. route.cc hides how relays are
// encoded in them.
#pragma once

#include "proto/relay/wire.h"
#include "proto/wireguard/device.h"

namespace ginnel::node {

struct RelayHop {
  wireguard::PeerHandle hub;   // session with the relaying hub
  relay::Index destination;    // index at that hub; 0 denotes the relay itself
  bool is_to_standby = false;  // see relay::Header
};
// Maximum relay hops per packet.
inline constexpr std::size_t kRelaysMax = 2;

wireguard::Route to_route(const RelayHop& relay);
bool is_relay_path(PathId path);
// These require is_relay_path().
wireguard::PeerHandle relay_hub(PathId path);
relay::Index relay_destination(const wireguard::Route& route);
bool is_to_standby(const wireguard::Route& route);

}  // namespace ginnel::node

// A packet's next hop: directly from a local socket, or through a hub's relay.
//
// An unreachable hub is itself reached through another hub's relay, so packets to its nodes carry
// two relay headers, the outer one for the nearer hub.
//
// The WireGuard and path layers see only a PathId and an endpoint. route.cc hides how relays are
// encoded in them.
#pragma once
#include <variant>

#include "proto/relay/wire.h"
#include "proto/wireguard/device.h"

namespace ginnel::node {

struct DirectHop {
  PathId socket;
  Endpoint to;
};
struct RelayHop {
  wireguard::PeerHandle hub;  // session with the relaying hub
  relay::Index destination;   // index at that hub; 0 denotes the relay itself
};
using NextHop = std::variant<DirectHop, RelayHop>;
// Maximum relay hops per packet.
inline constexpr std::size_t kRelaysMax = 2;

NextHop to_next_hop(const wireguard::Route& route);
wireguard::Route to_route(const RelayHop& relay);
bool is_relay_path(PathId path);
// Requires is_relay_path(path).
wireguard::PeerHandle relay_hub(PathId path);

}  // namespace ginnel::node

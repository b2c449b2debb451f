#include "node/core/route.h"

namespace ginnel::node {
namespace {

// Path ids from here up are relayed. `path - kRelayPathBase` is the hub's session handle, and the
// endpoint address holds the destination's relay index. Its port is 1 for the standby uplink.
constexpr std::uint32_t kRelayPathBase = 16;

}  // namespace

bool is_relay_path(PathId path) { return path.value() >= kRelayPathBase; }

wireguard::PeerHandle relay_hub(PathId path) {
  return wireguard::PeerHandle(path.value() - kRelayPathBase);
}

relay::Index relay_destination(const wireguard::Route& route) {
  return relay::Index(route.endpoint.address.v4_value());
}

bool is_to_standby(const wireguard::Route& route) { return route.endpoint.port == 1; }

wireguard::Route to_route(const RelayHop& relay) {
  return {PathId(kRelayPathBase + relay.hub.value()),
          Endpoint{Address::v4(relay.destination.value()), relay.is_to_standby}};
}

}  // namespace ginnel::node

#include "runtime/portmap/lan.h"

namespace ginnel::portmap {

std::optional<Lan> find_lan(std::span<const io::InterfaceAddress> addresses,
                            std::span<const io::Route> routes, io::InterfaceIndex uplink,
                            const Endpoint& socket) {
  const io::Route* best = nullptr;
  for (const io::Route& route : routes) {
    const bool leads_out = route.index == uplink && route.is_default() && route.gateway.is_v4();
    if (leads_out && (!best || route.metric < best->metric)) best = &route;
  }
  if (!best) return std::nullopt;
  for (const io::InterfaceAddress& own : addresses) {
    const bool listens = socket.address.is_unspecified() || socket.address == own.address;
    const bool is_on_lan = Prefix::make(own.address, own.length).contains(best->gateway);
    if (own.index == uplink && listens && is_on_lan && own.address.is_private()) {
      return Lan{best->gateway, {own.address, socket.port}};
    }
  }
  return std::nullopt;
}

}  // namespace ginnel::portmap

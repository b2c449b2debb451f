// The routes that are reachable through a node, and which of its WireGuard clients are online.
//
//   routes u8;   each: address 16, length u8
//   clients u8;  each: Id 17
#pragma once
#include "base/route_rule.h"
#include "proto/wire/codec.h"

namespace ginnel::wire {

struct RouteAdvertisement {
  static constexpr std::size_t kBytesMax = std::size_t{4} << 10;
  // A gateway can have more online, so a full list says nothing about the clients that it omits.
  static constexpr std::size_t kOnlineClientsMax = 64;

  std::vector<Prefix> routes{};
  std::vector<Id> online_clients{};  // only for display

  static void layout(auto& codec, auto& x) {
    codec.list(x.routes, kAdvertisedRoutesMax);
    for (const Prefix& route : x.routes) {
      codec.require(Prefix::make(route.address, route.length) == route);
      codec.require(is_routable(route) && std::ranges::count(x.routes, route) == 1);
    }
    codec.list(x.online_clients, kOnlineClientsMax);
  }
  friend bool operator==(const RouteAdvertisement&, const RouteAdvertisement&) = default;
};

}  // namespace ginnel::wire

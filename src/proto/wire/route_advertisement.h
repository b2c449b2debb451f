// The routes that are reachable through a node, and which of its WireGuard clients are online.
//
//   routes u8;   each: address 16, length u8
//   clients u8;  each: Id 17
#pragma once
#include "base/route_rule.h"
#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {

// Per gateway. An admin cannot add more.
inline constexpr std::size_t kWgClientsMax = 64;

struct RouteAdvertisement {
  static constexpr std::size_t kBytesMax = std::size_t{4} << 10;

  std::vector<Prefix> routes{};
  std::vector<Id> online_clients{};  // only for display
  friend bool operator==(const RouteAdvertisement&, const RouteAdvertisement&) = default;
};
// Errors: kTooMany, kBadField.
Result<RouteAdvertisement, Drop> parse_route_advertisement(ConstBytes body);
void encode(const RouteAdvertisement& advertisement, Writer& w);

}  // namespace ginnel::wire

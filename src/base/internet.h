// What an exit node provides to its users.
#pragma once
#include "base/route_rule.h"

namespace ginnel {

// The port of a node's DNS forwarder on its overlay addresses. Binding port 53 would conflict with
// DNS servers that bind the wildcard address.
inline constexpr std::uint16_t kOverlayDnsPort = 7653;

// "This network", private, shared, loopback, link-local, multicast and reserved (RFC 6890).
inline constexpr std::array<Prefix, 8> kNonPublicIpv4 = {{{Address::v4(0, 0, 0, 0), 96 + 8},
                                                          {Address::v4(10, 0, 0, 0), 96 + 8},
                                                          {Address::v4(100, 64, 0, 0), 96 + 10},
                                                          {Address::v4(127, 0, 0, 0), 96 + 8},
                                                          {Address::v4(169, 254, 0, 0), 96 + 16},
                                                          {Address::v4(172, 16, 0, 0), 96 + 12},
                                                          {Address::v4(192, 168, 0, 0), 96 + 16},
                                                          {Address::v4(224, 0, 0, 0), 96 + 3}}};
inline constexpr Prefix kPublicIpv6{Address{{0x20}}, 3};

// Returns true if the range contains a public address.
inline bool is_public(const Prefix& range) {
  if (!range.address.is_v4()) return kPublicIpv6.overlaps(range);
  return std::ranges::none_of(kNonPublicIpv4, [&](const Prefix& other) {
    const int host_bits = 128 - other.length;
    return other.length <= range.length &&
           (other.address.v4_value() ^ range.address.v4_value()) >> host_bits == 0;
  });
}
inline bool is_public(const Address& address) { return is_public(Prefix::host(address)); }

}  // namespace ginnel

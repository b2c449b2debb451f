// A snapshot of the host's interfaces, addresses and routes, and what the core derives from it:
// reachable addresses, ranges behind other tunnels, and the uplink MTU.
#pragma once
#include <ginnel/error.h>

#include <vector>

#include "io/network_state.h"
#include "proto/path/nat64.h"
#include "proto/path/tunnel_ranges.h"

namespace ginnel::runtime {

struct HostNetwork {
  std::vector<io::Interface> interfaces;
  std::vector<io::InterfaceAddress> addresses;
  std::vector<io::Route> routes;
  // The source addresses for a private destination that follows the default route.
  Address source_v4{};
  Address source_v6{};
};

// Errors: kInternal.
Result<HostNetwork, Error> read_host_network();

// Used only to find the interface of the default route. No packet is ever sent to it (RFC 5737).
inline constexpr Address kDefaultRouteProbe = Address::v4(192, 0, 2, 1);

// Returns the egress interface for `destination`, or the owning interface if it is local. Returns
// nullopt if there is none or it is our own TUN device, identified by `overlay`.
std::optional<io::InterfaceIndex> uplink_toward(const HostNetwork& network,
                                                const Address& destination,
                                                const std::vector<Address>& overlay);

struct LocalAddresses {
  std::vector<Prefix> subnets;
  std::vector<Address> addresses;
};
// Excludes loopback, link-local and unusable addresses, and those of tunnels other than `uplink`,
// which could create a routing loop.
LocalAddresses reachable_addresses(const HostNetwork& network,
                                   std::optional<io::InterfaceIndex> uplink);

// Returns the destinations that do not follow a default route.
PrefixSet specific_routes(const HostNetwork& network);

// Returns the ranges routed through tunnels other than `uplink`, with the exceptions inside them.
path::TunnelRanges tunnel_ranges(const HostNetwork& network,
                                 std::optional<io::InterfaceIndex> uplink);

// Returns true if the underlay has a default route for IPv6 but none for IPv4.
bool is_ipv6_only(const HostNetwork& network);
// Blocks on a DNS lookup if the host is IPv6-only. Otherwise the result translates nothing.
path::Nat64 discover_nat64();

// Returns nullopt if there is no such interface.
std::optional<std::uint32_t> interface_mtu(const HostNetwork& network, io::InterfaceIndex index);

}  // namespace ginnel::runtime

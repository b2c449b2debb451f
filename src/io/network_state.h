// Value types for the host's interfaces, addresses and routes, and overlay range conflict
// detection.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "base/address.h"
#include "base/strong_int.h"

namespace ginnel::io {

using InterfaceIndex = StrongInt<struct InterfaceIndexTag, std::uint32_t>;  // 0 if none
// Bit offset of an IPv4 address in the 128-bit form.
inline constexpr std::uint8_t kV4Offset = 96;
// Covers the split default routes that VPNs add: 0.0.0.0/1, 128.0.0.0/1 and 2000::/3.
inline constexpr std::uint8_t kDefaultBitsMax = 3;
inline constexpr std::uint32_t kMainTable = 254;  // RT_TABLE_MAIN

// Route protocols. Ginnel's own is unassigned in rtnetlink.h.
inline constexpr std::uint8_t kKernelProtocol = 2;
inline constexpr std::uint8_t kGinnelProtocol = 103;

// The RTN_* values of rtnetlink(7) that add_route() supports.
enum class RouteType : std::uint8_t { kUnicast = 1, kUnreachable = 7, kThrow = 9 };

struct Interface {
  InterfaceIndex index{};
  std::string name{};
  std::uint32_t mtu_bytes = 0;
  bool up = false;       // administratively up
  bool running = false;  // has a carrier
  bool loopback = false;
  bool point_to_point = false;  // TUN, PPP
  bool tunnel = false;          // TUN, TAP, WireGuard, GRE, VXLAN, ...
  bool broadcast = false;       // Ethernet, Wi-Fi
  bool lower_up = false;        // like `running`, but updated without delay
  std::string kind{};           // as in `ip -d link`; empty for hardware
  std::string alias{};
  InterfaceIndex master{};  // the bridge or bond of which it is a port
  InterfaceIndex lower{};   // the device in this namespace on which it is built
  friend bool operator==(const Interface&, const Interface&) = default;
};

// Each pattern is an interface name, in which a trailing * matches any suffix.
bool matches_interface(std::span<const std::string> patterns, std::string_view name);

struct InterfaceAddress {
  InterfaceIndex index{};
  Address address{};
  std::uint8_t length = 128;  // on-link prefix length in 128-bit form (IPv4 /24 is 120)
  bool temporary = false;     // RFC 8981 privacy address
  bool usable = true;         // neither tentative, duplicate (RFC 4862) nor deprecated
  bool dynamic = false;       // has a lifetime, as most addresses from DHCP and SLAAC do
  friend bool operator==(const InterfaceAddress&, const InterfaceAddress&) = default;
};

struct Route {
  Prefix target{};
  InterfaceIndex index{};  // output interface; 0 for multipath routes
  Address gateway{};       // unspecified if on-link
  Address source{};        // preferred source, if specified
  std::uint32_t metric = 0;
  std::uint32_t table = kMainTable;
  RouteType type = RouteType::kUnicast;
  // DHCP or a router advertisement may have supplied it. That includes routes without an explicit
  // protocol, because DHCP client scripts add theirs with a plain `ip route add`.
  bool dynamic = false;
  std::uint8_t protocol = kGinnelProtocol;
  std::uint32_t initial_cwnd = 0;  // TCP segments; 0 for the default. Written, but not read back.
  bool is_unicast() const { return type == RouteType::kUnicast; }
  bool is_default() const;  // includes split default routes
  friend bool operator==(const Route&, const Route&) = default;
};

// A range already in use on this host.
struct RangeConflict {
  Prefix range;
  std::string interface;
};
// Finds a local address inside `overlay`, or an equally or more specific unicast route. Less
// specific routes do not conflict, nor do routes that the LAN may have supplied. Ignores the
// interface `except` (our TUN device).
std::optional<RangeConflict> find_range_conflict(const Prefix& overlay,
                                                 std::span<const Interface> interfaces,
                                                 std::span<const InterfaceAddress> addresses,
                                                 std::span<const Route> routes,
                                                 InterfaceIndex except = {});

}  // namespace ginnel::io

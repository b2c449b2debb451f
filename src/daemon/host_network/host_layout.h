// Decides which of the host's subnets and routes take precedence over the tunnel. Sans-I/O.
//
// The LAN controls whatever DHCP and router advertisements supply, so its routes must not draw
// traffic out of the tunnel (CVE-2024-3661), nor may a subnet that claims public addresses
// (CVE-2023-36672). Some DHCP clients set no address lifetime, so any subnet counts as assigned by
// the LAN unless it is on a tunnel or a trusted interface, or has a static route.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "base/route_rule.h"
#include "io/network_state.h"

namespace ginnel::daemon {

using Ranges = std::set<Prefix>;

struct NetworkView {
  std::span<const io::Interface> interfaces;
  std::span<const io::InterfaceAddress> addresses;
  std::span<const io::Route> routes;
};

bool is_covered(const Prefix& range, const Ranges& by);
// Unlike Prefix::overlaps(), never matches across address families.
inline bool intersects(const Prefix& a, const Prefix& b) { return covers(a, b) || covers(b, a); }

// Determines the destinations that are routed into the TUN device.
struct TunnelScope {
  io::InterfaceIndex device{};
  Ranges overlay{};
  Ranges subnets{};
  bool uses_exit = false;
  bool native_ipv6 = false;   // public IPv6 addresses bypass the exit node, except for DNS
  Ranges advertised{};        // subnets behind this node, which stay outside
  Ranges accepted{};          // also those that a local range keeps out of `subnets`
  Ranges pinned{};            // accepted ranges that no subnet from DHCP or SLAAC may override
  bool pins_overlay = false;  // nor may it override the unused part of the overlay
  Ranges members{};  // stay in the tunnel despite HostLayout::overlay_lans; includes this node
  Ranges local{};    // routes.local
  std::vector<std::string> trusted_interfaces{};  // tun.trusted_interfaces
  std::vector<Address> resolvers{};               // the host's DNS servers
};

struct HostLayout {
  // Subnets, addresses and trusted routes of the main table, with the names of their interfaces.
  // An accepted route within one of them is a conflict.
  std::map<Prefix, std::string> local;
  Ranges subnet_exceptions;  // parts of the tunnel's subnets that stay outside it
  Ranges exit_exceptions;    // destinations that bypass the exit node
  Ranges public_lans;        // on-link ranges with public addresses
  Ranges uplink_subnets;
  Ranges assigned_subnets;  // the part of `local` that the LAN may have assigned
  // The parts of the IPv4 overlay that are also on a link, with the host's address there. They
  // include that link's DNS servers, which may be behind a gateway.
  std::map<Prefix, io::InterfaceAddress> overlay_lans;
  std::map<Prefix, Address> overlay_gateways;
  // What the host reached on the named interface before the tunnel took precedence: the pinned
  // parts of its subnets, and other subnets and routes that the LAN supplied.
  std::map<Prefix, std::string> pinned_lans, overridden;
  // The interfaces of containers and VMs, and those that the operator named.
  std::set<io::InterfaceIndex> trusted;
  Ranges trusted_ranges;                  // their subnets, and TunnelScope::local
  std::set<io::InterfaceIndex> internal;  // configured, and not an uplink
  std::set<Address> addresses;
  std::map<io::InterfaceIndex, std::string> names;
  std::set<io::InterfaceIndex> uplinks;    // as opposed to container bridges and other VPNs
  std::set<io::InterfaceIndex> downlinks;  // may lead to a LAN for which the host is the router
  bool contests_overlay = false;           // another route could capture overlay addresses
  bool has_full_tunnel = false;            // another VPN has a default route in its own table

  static HostLayout analyze(const NetworkView& network, const TunnelScope& scope);
};

}  // namespace ginnel::daemon

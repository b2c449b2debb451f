#include "runtime/engine/host_network.h"

#include <gtest/gtest.h>

namespace ginnel::runtime {
namespace {

constexpr io::InterfaceIndex kEthernet{2};
constexpr io::InterfaceIndex kTunnel{3};

Address address(std::string_view text) { return *Address::parse(text); }

HostNetwork host() {
  HostNetwork out;
  out.interfaces = {{.index = kEthernet, .name = "eth0", .mtu_bytes = 1500},
                    {.index = kTunnel, .name = "wg0", .mtu_bytes = 1420, .tunnel = true}};
  out.addresses = {{.index = kEthernet, .address = address("192.0.2.7"), .length = 120},
                   {.index = kTunnel, .address = address("10.70.0.1"), .length = 112}};
  out.routes = {{.target = *Prefix::parse("0.0.0.0/0"), .index = kEthernet},
                {.target = *Prefix::parse("172.16.0.0/12"), .index = kTunnel}};
  return out;
}

TEST(HostNetwork, ExcludesUnreachableAddresses) {
  HostNetwork network = host();
  network.addresses.push_back({.index = kEthernet, .address = address("fe80::7"), .length = 64});
  network.addresses.push_back({.index = kEthernet, .address = address("127.0.0.1"), .length = 104});
  network.addresses.push_back(
      {.index = kEthernet, .address = address("2001:db8::7"), .usable = false});
  const LocalAddresses own = reachable_addresses(network, kEthernet);
  EXPECT_EQ(own.addresses, std::vector{address("192.0.2.7")});
  EXPECT_EQ(own.subnets, std::vector{*Prefix::parse("192.0.2.0/24")});
}

TEST(HostNetwork, UplinkTunnelCountsAsRegularInterface) {
  const LocalAddresses own = reachable_addresses(host(), kTunnel);
  EXPECT_EQ(own.addresses, (std::vector{address("192.0.2.7"), address("10.70.0.1")}));
  EXPECT_FALSE(tunnel_ranges(host(), kTunnel).contains(address("10.70.0.2")));
}

TEST(HostNetwork, DevicesAboveATunnelPortAreTunnels) {
  constexpr io::InterfaceIndex kBridge{4}, kVlan{5};
  for (const io::InterfaceIndex index : {kBridge, kVlan}) {
    HostNetwork network = host();
    network.interfaces.push_back({.index = kVlan, .kind = "vlan", .lower = kBridge});
    network.interfaces.push_back({.index = kBridge, .kind = "bridge"});
    network.interfaces.push_back(
        {.index = io::InterfaceIndex{6}, .tunnel = true, .kind = "tun", .master = kBridge});
    network.addresses.push_back({.index = index, .address = address("10.9.0.1"), .length = 120});
    const Address neighbor = address("10.9.0.2");
    EXPECT_FALSE(tunnel_ranges(network, kEthernet).contains(neighbor)) << "a VM's port";
    network.interfaces.back().kind = "vxlan";
    EXPECT_TRUE(tunnel_ranges(network, kEthernet).contains(neighbor));
    EXPECT_EQ(reachable_addresses(network, kEthernet).addresses.size(), 1u);
    EXPECT_FALSE(tunnel_ranges(network, index).contains(neighbor)) << "the uplink";
    network.routes.push_back({.target = *Prefix::parse("0.0.0.0/0"), .index = index});
    EXPECT_FALSE(tunnel_ranges(network, kEthernet).contains(neighbor)) << "a standby uplink";
  }
}

TEST(HostNetwork, DetectsRangesBehindOtherTunnels) {
  HostNetwork network = host();
  network.routes.push_back({.target = *Prefix::parse("172.17.0.0/16"), .index = kEthernet});
  const path::TunnelRanges tunnels = tunnel_ranges(network, kEthernet);
  EXPECT_TRUE(tunnels.contains(address("10.70.0.2")));
  EXPECT_TRUE(tunnels.contains(address("172.16.5.5")));
  EXPECT_FALSE(tunnels.contains(address("172.17.0.5")))
      << "a more specific route bypasses the tunnel";
  EXPECT_FALSE(tunnels.contains(address("192.0.2.9")));
}

TEST(HostNetwork, PublicHostProbesOnlyPrivateAddressesWithTheirOwnRoute) {
  HostNetwork network = host();
  network.source_v4 = address("192.0.2.7");
  network.addresses.push_back({.index = kEthernet, .address = address("10.1.0.5"), .length = 120});
  for (const char* target : {"10.2.0.0/24", "10.2.0.0/16", "10.2.3.0/24", "0.0.0.0/1"})
    network.routes.push_back({.target = *Prefix::parse(target), .index = kEthernet});
  const auto may_probe = [&](const char* to) {
    return tunnel_ranges(network, kEthernet).may_probe(address(to));
  };
  for (const char* to : {"10.1.0.9", "10.2.200.1", "198.51.100.1", "2001:db8::1"})
    EXPECT_TRUE(may_probe(to)) << to;
  for (const char* to : {"10.3.0.1", "192.168.1.2", "100.64.0.1", "fd00::1"})
    EXPECT_FALSE(may_probe(to)) << to;
  network.source_v4 = address("10.1.0.5");
  EXPECT_TRUE(may_probe("192.168.1.2"));
  EXPECT_FALSE(may_probe("fd00::1"));
}

// Tailscale has one route per peer, in a routing table of its own.
TEST(HostNetwork, AggregatesTailscaleRoutes) {
  HostNetwork network = host();
  network.routes.push_back(
      {.target = *Prefix::parse("100.101.102.103"), .index = kTunnel, .table = 52});
  EXPECT_TRUE(tunnel_ranges(network, kEthernet).contains(address("100.64.0.9")));
}

}  // namespace
}  // namespace ginnel::runtime

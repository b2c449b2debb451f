// Routing, TTL, MTU and blocking between two machines.
#include "sim/world/topology.h"

#include <gtest/gtest.h>

#include "sim/world/site_builder.h"
#include "sim/world/test_hosts.h"

namespace ginnel::sim {
namespace {

constexpr std::uint16_t kHostPort = 7700;

// Two machines behind the given NATs.
struct Net {
  explicit Net(NatKind kind_a, NatKind kind_b, const SiteOptions& options = {}) {
    sites.attach(a, sites.add_site(kind_a, options));
    sites.attach(b, sites.add_site(kind_b, options));
    world.start(a);
    world.start(b);
  }
  Endpoint address(MachineId id, std::size_t n = 0) {
    return {world.machine(id).addresses()[n], kHostPort};
  }
  // Sends a datagram, runs for one second and returns the other machine's total receive count.
  std::size_t send(MachineId from, const Endpoint& to, std::uint8_t ttl = 0,
                   std::size_t size = 100) {
    world.host<Pinger>(from).send({.to = to, .bytes = ByteVector(size), .ttl = ttl});
    world.poke(from);
    world.run_for(1s);
    return received(from == a ? b : a).size();
  }
  const std::vector<Received>& received(MachineId id) { return world.host<Pinger>(id).received(); }

  World world{{.seed = 2}};
  SiteBuilder sites{world};
  MachineId a = world.add_machine("a", std::make_unique<Pinger>(kHostPort));
  MachineId b = world.add_machine("b", std::make_unique<Pinger>(kHostPort));
};

TEST(Topology, AddsDelayOfBothLinks) {
  Net net(NatKind::kOpen, NatKind::kOpen, {.wan = symmetric_link({.delay = 20ms})});
  ASSERT_EQ(net.send(net.a, net.address(net.b)), 1U);
  const Received& datagram = net.received(net.b)[0];
  EXPECT_EQ(datagram.at, Instant{} + 40ms);
  EXPECT_EQ(datagram.arrival.from, net.address(net.a));
  EXPECT_EQ(datagram.arrival.local, net.address(net.b));
}

TEST(Topology, EachRouterDecrementsTtl) {
  Net net(NatKind::kFullcone, NatKind::kOpen);
  ASSERT_EQ(net.send(net.a, net.address(net.b), 10), 1U);
  EXPECT_EQ(net.received(net.b)[0].arrival.ttl, 8);  // the NAT and the internet router
  EXPECT_EQ(net.send(net.a, net.address(net.b), 2), 1U);
  EXPECT_EQ(net.send(net.a, net.address(net.b), 3), 2U);
}

TEST(Topology, TtlOneCreatesNoMapping) {
  Net net(NatKind::kFullcone, NatKind::kOpen);
  net.send(net.a, net.address(net.b), 1);
  EXPECT_EQ(net.world.net().box(BoxId{0}).nat.entries(), 0U);
  EXPECT_EQ(net.world.fabric().dropped(DropReason::kTtlExpired), 1U);
}

// Hole punching relies on this when it opens the local NAT with low-TTL packets.
TEST(Topology, TtlTwoOpensOnlyLocalNat) {
  Net net(NatKind::kPortrestricted, NatKind::kLinuxclash);
  const Endpoint outside_b{net.world.net().box(BoxId{1}).nat.outside(), kHostPort};
  net.send(net.a, outside_b, 2);
  EXPECT_EQ(net.world.net().box(BoxId{0}).nat.entries(), 1U);
  EXPECT_EQ(net.world.net().box(BoxId{1}).nat.entries(), 0U);
  net.send(net.a, outside_b, 3);  // reaches the remote NAT and causes a conntrack clash
  EXPECT_EQ(net.world.net().box(BoxId{1}).nat.entries(), 1U);
  EXPECT_EQ(net.world.fabric().dropped(DropReason::kNatLocal), 1U);
}

TEST(Topology, PrivateAddressesAreNotRoutable) {
  Net net(NatKind::kFullcone, NatKind::kFullcone);
  net.send(net.a, {Address::v4(10, 0, 0, 1), kHostPort});
  EXPECT_EQ(net.world.fabric().dropped(DropReason::kNoRoute), 1U);
}

TEST(Topology, OverlappingPrivateRangesAreIsolated) {
  Net net(NatKind::kPortrestricted, NatKind::kPortrestricted);
  EXPECT_EQ(net.address(net.a), net.address(net.b));
  EXPECT_EQ(net.send(net.a, net.address(net.b)), 0U);
  EXPECT_EQ(net.received(net.a).size(), 1U);  // delivered to itself
}

TEST(Topology, Ipv6IsStatefullyFiltered) {
  Net net(NatKind::kSymmetric, NatKind::kOpen, {.v6 = true});
  EXPECT_EQ(net.send(net.b, net.address(net.a, 1)), 0U);
  ASSERT_EQ(net.send(net.a, net.address(net.b, 1)), 1U);
  EXPECT_EQ(net.received(net.b)[0].arrival.from, net.address(net.a, 1));
  EXPECT_EQ(net.send(net.b, net.address(net.a, 1)), 1U);
}

TEST(Topology, ReportsLocalMtuErrorToSender) {
  Net net(NatKind::kOpen, NatKind::kOpen, {.wan = symmetric_link({.mtu_bytes = 1400})});
  EXPECT_EQ(net.send(net.a, net.address(net.b), 0, 1372), 1U);
  EXPECT_EQ(net.send(net.a, net.address(net.b), 0, 1373), 1U);
  const auto& errors = net.world.host<Pinger>(net.a).too_big();
  ASSERT_EQ(errors.size(), 1U);
  EXPECT_EQ(errors[0].mtu_bytes, 1400U);
  EXPECT_EQ(errors[0].to, net.address(net.b));
}

TEST(Topology, DropsSilentlyAtDownstreamMtu) {
  Net net(NatKind::kFullcone, NatKind::kOpen, {.wan = symmetric_link({.mtu_bytes = 1400})});
  EXPECT_EQ(net.send(net.a, net.address(net.b), 0, 1373), 0U);
  EXPECT_TRUE(net.world.host<Pinger>(net.a).too_big().empty());
  EXPECT_EQ(net.world.fabric().dropped(DropReason::kTooBig), 1U);
}

TEST(Topology, BlockIsOneWayAndExpires) {
  Net net(NatKind::kOpen, NatKind::kOpen);
  const std::array from{net.world.machine(net.a).attachments()[0]};
  const std::array to{net.world.machine(net.b).attachments()[0]};
  net.world.net().block(net.world.now(), from, to, net.world.now() + 5s);
  EXPECT_EQ(net.send(net.a, net.address(net.b)), 0U);
  EXPECT_EQ(net.send(net.b, net.address(net.a)), 1U);
  net.world.run_for(5s);
  EXPECT_EQ(net.send(net.a, net.address(net.b)), 1U);
}

TEST(Topology, PairLinkAffectsOneDirection) {
  Net net(NatKind::kOpen, NatKind::kPortrestricted);
  const auto [from, to] = net.world.net().common_zone_attachments(
      net.world.machine(net.b).attachments()[0], net.world.machine(net.a).attachments()[0]);
  net.world.net().pair_link(from, to).set_config({.delay = 80ms});
  net.send(net.b, net.address(net.a));
  ASSERT_EQ(net.received(net.a).size(), 1U);
  EXPECT_EQ(net.received(net.a)[0].at, Instant{} + 80ms);
  net.send(net.a, net.received(net.a)[0].arrival.from);
  EXPECT_EQ(net.received(net.b)[0].at, Instant{} + 1s);
}

TEST(Topology, FindsLowestCommonZone) {
  World world({.seed = 1});
  SiteBuilder sites(world);
  const Site site = sites.add_site(NatKind::kCgnatpair);
  std::vector<AttachmentId> at;
  for (const std::size_t home : {0, 0, 1}) {
    const auto id = world.add_machine("m", std::make_unique<EchoHost>(kHostPort));
    at.push_back(sites.attach(id, site, {.home = home}));
  }
  EXPECT_EQ(world.net().common_zone_attachments(at[0], at[1]), std::pair(at[0], at[1]));
  const auto [first, second] = world.net().common_zone_attachments(at[0], at[2]);
  EXPECT_EQ(first, world.net().box(site.homes[0]).outside);
  EXPECT_EQ(second, world.net().box(site.homes[1]).outside);
}

TEST(Topology, ReplacesExternalAddress) {
  Net net(NatKind::kFullcone, NatKind::kOpen);
  net.send(net.a, net.address(net.b));
  const Endpoint old = net.received(net.b)[0].arrival.from;
  net.world.net().set_outside(BoxId{0}, Address::v4(198, 51, 100, 7));
  EXPECT_EQ(net.send(net.b, old), 0U);
  net.send(net.a, net.address(net.b));
  EXPECT_EQ(net.received(net.b)[1].arrival.from.address, Address::v4(198, 51, 100, 7));
  EXPECT_EQ(net.send(net.b, net.received(net.b)[1].arrival.from), 1U);
}

TEST(Topology, MachineRoamsToAnotherSite) {
  Net net(NatKind::kOpen, NatKind::kOpen);
  const Endpoint old = net.address(net.a);
  net.world.detach(net.world.machine(net.a).attachments()[0]);
  EXPECT_EQ(net.send(net.b, old), 0U);
  net.sites.attach(net.a, net.sites.add_site(NatKind::kPortrestricted));
  EXPECT_EQ(net.world.host<Pinger>(net.a).network_changes(), 2U);
  EXPECT_EQ(net.send(net.a, net.address(net.b)), 1U);
}

TEST(Topology, MultihomedMachineHonorsSourceAddress) {
  Net net(NatKind::kOpen, NatKind::kOpen);
  const AttachmentId second = net.sites.attach(net.a, net.sites.add_site(NatKind::kOpen));
  const Address source = net.world.net().attachment(second).addresses[0];
  net.world.host<Pinger>(net.a).send(
      {.to = net.address(net.b), .bytes = ByteVector(1), .source = source});
  net.world.poke(net.a);
  net.world.run_for(1s);
  ASSERT_EQ(net.received(net.b).size(), 1U);
  EXPECT_EQ(net.received(net.b)[0].arrival.from.address, source);
}

}  // namespace
}  // namespace ginnel::sim

#include <gtest/gtest.h>

#include "sim/nat/nat_lab.h"

namespace ginnel::sim {
namespace {

using enum NatKind;

void set_first_hub_rate(NatLab& lab, std::uint64_t rate) {
  const MachineId hub = lab.network.hubs().front();
  lab.network.node(hub)->change_settings({.relay_rate = rate});
  lab.world.poke(hub);
  lab.world.run_for(1s);
}

std::size_t packets_within(NatLab& lab, Nanoseconds time) {
  lab.received = 0;
  lab.world.run_for(time);
  return lab.received;
}

TEST(RelayOff, FirstPacketWaitsForHolePunching) {
  for (const NatKind kind : {kOpen, kPortrestricted, kLinuxclash, kCgnat}) {
    NatLab lab;
    set_first_hub_rate(lab, relay::kSignalingOnly);
    const MachineId alice = lab.add(kPortrestricted), bob = lab.add(kind);
    lab.start_traffic(alice, bob);
    ASSERT_TRUE(lab.network.wait(1s, [&] { return lab.sent == 1; }));
    lab.stop_traffic();
    EXPECT_EQ(packets_within(lab, 2s), 1u) << nat_name(kind);
    EXPECT_TRUE(lab.is_direct(alice, bob)) << nat_name(kind);
  }
}

TEST(RelayOff, PortSearchStillWorks) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    NatLab lab({.seed = seed, .loss = 0.02});
    set_first_hub_rate(lab, relay::kSignalingOnly);
    MachineId alice = lab.add(kPortrestricted), bob = lab.add(kSymmetric);
    if (seed % 2 == 0) std::swap(alice, bob);
    lab.start_traffic(alice, bob);
    EXPECT_TRUE(lab.wait_direct(alice, bob)) << seed;
  }
}

TEST(RelayOff, TrafficFollowsSettingAndOtherRelays) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    NatLab lab({.seed = seed});
    const MachineId alice = lab.add(kSymmetric), bob = lab.add(kSymmetric);
    lab.start_traffic(alice, bob);
    for (int round = 0; round < 2; ++round) {
      set_first_hub_rate(lab, relay::kUnlimited);
      EXPECT_GE(packets_within(lab, 4s), 19u);
      set_first_hub_rate(lab, relay::kSignalingOnly);
      EXPECT_EQ(packets_within(lab, 40s), 0u);
      EXPECT_EQ(lab.network.path(alice, bob), PathKind::kNone);
    }
    if (seed % 2 == 0) {
      lab.add_hub();
    } else {
      lab.network.set_peer_relay(relay::kUnlimited);
      lab.add(kOpen);
    }
    lab.world.run_for(5s);
    EXPECT_GE(packets_within(lab, 60s), 299u);
  }
}

}  // namespace
}  // namespace ginnel::sim

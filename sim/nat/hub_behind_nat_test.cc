#include <gtest/gtest.h>

#include "node/hub/registrar.h"
#include "sim/nat/nat_lab.h"

namespace ginnel::sim {
namespace {

using enum NatKind;

// The low bits of the seed select hairpinning and the forwarded ports.
NatConditions home_hub(std::uint64_t seed, PortAllocation allocation = PortAllocation::kPreserve) {
  return {.seed = seed,
          .hub_router = NatConfig{.allocation = allocation, .hairpin = (seed & 1) != 0},
          .hub_port = (seed & 2) != 0 ? std::uint16_t{21'000} : kHubPort,
          .forwards_probe_port = (seed & 4) != 0};
}

void expect_direct(NatLab& lab, MachineId a, MachineId b, std::uint64_t seed, Nanoseconds limit) {
  if ((seed & 8) != 0) std::swap(a, b);
  lab.start_traffic(a, b);
  EXPECT_TRUE(lab.wait_direct(a, b, limit))
      << "seed " << seed << ": " << lab.network.describe(a, b);
}

TEST(HubBehindNat, NeighborNeedsNoObserverIfRouterPreservesPorts) {
  for (std::uint64_t seed = 0; seed < 16; ++seed) {
    NatLab lab(home_hub(seed));
    const MachineId inside = lab.add_beside_hub();
    expect_direct(lab, inside, lab.add(std::array{kPortrestricted, kLinuxclash, kCgnat}[seed % 3]),
                  seed, 3s);
  }
}

TEST(HubBehindNat, NeighborFindsIdleObserverIfRouterChangesPorts) {
  for (std::uint64_t seed = 0; seed < 16; seed += 2) {
    NatLab lab(home_hub(seed, PortAllocation::kRandom));
    const MachineId inside = lab.add_beside_hub();
    lab.add(std::array{kOpen, kFullcone, kRestricted}[seed % 3]);
    expect_direct(lab, inside, lab.add_site(kPortrestricted, 5).front(), seed, NatLab::kTarget);
  }
}

TEST(HubBehindNat, NeighborSearchesPortsOfSymmetricNat) {
  for (std::uint64_t seed = 0; seed < 16; seed += 2) {
    NatLab lab(home_hub(seed));
    const MachineId inside = lab.add_beside_hub();
    if (!home_hub(seed).forwards_probe_port) lab.add(kOpen);
    expect_direct(lab, inside, lab.add(kSymmetric), seed, 2 * NatLab::kTarget);
  }
}

TEST(HubBehindNat, HubsOnBothSidesDoNotMakeNatLookSymmetric) {
  NatLab lab(home_hub(0));
  lab.add_hub();
  const MachineId inside = lab.add_beside_hub();
  lab.world.run_for(10s);
  EXPECT_EQ(lab.network.node(inside)->local_endpoints().nat_class().mapping, stun::Mapping::kEim);
}

TEST(HubBehindNat, OnlyOutsidersConfirmOrRefutePublicEndpoint) {
  NatLab lab(home_hub(2));
  node::Node& hub = *lab.network.node(lab.network.hubs().front());
  const Address router = lab.nat_of(lab.add_beside_hub()).outside();
  EXPECT_FALSE(hub.registrar()->reachability().confirmed);
  EXPECT_FALSE(hub.registrar()->reachability().problem);
  lab.add(kSymmetric);
  EXPECT_EQ(hub.registrar()->reachability().confirmed, (Endpoint{router, 21'000}));
  for (const Endpoint& wrong : {Endpoint{router, kHubPort}, {Address::v4(192, 0, 2, 1), 21'000}}) {
    hub.set_public_endpoints(lab.world.now(), {wrong}, {});
    lab.world.run_for(40s);
    EXPECT_TRUE(hub.registrar()->reachability().problem) << wrong.text();
  }
}

}  // namespace
}  // namespace ginnel::sim

// Checks that faults cause only bounded stalls and never lose or duplicate acknowledged messages.
#include "sim/scenarios/stalls.h"

#include <gtest/gtest.h>
#include "base/testing/sweep.h"

namespace ginnel::sim {
namespace {

void expect_stall(StallFault fault, RouteKind route, Nanoseconds limit) {
  for (std::uint64_t seed = 1; seed <= sweep_size(1u, 2u); ++seed) {
    const Stall stall = measure_stall({.fault = fault, .route = route, .seed = seed});
    EXPECT_TRUE(stall.used_expected_path) << seed;
    EXPECT_GT(stall.sent, 1000u) << seed;
    EXPECT_EQ(stall.failed, 0u) << seed;
    EXPECT_EQ(stall.duplicated, 0u) << seed;
    EXPECT_LE(stall.longest, limit) << seed;
  }
}

TEST(Stall, SenderRoamingRecoversWithinOneSecond) {
  expect_stall(StallFault::kSenderRoams, RouteKind::kDirect, 1s);
  expect_stall(StallFault::kSenderRoams, RouteKind::kRelayed, 1s);
}
TEST(Stall, ReceiverRoamingRecoversWithinOneSecond) {
  expect_stall(StallFault::kReceiverRoams, RouteKind::kDirect, 1s);
  expect_stall(StallFault::kReceiverRoams, RouteKind::kRelayed, 1s);
}
TEST(Stall, InterfaceSwapRecoversWithinOneSecond) {
  expect_stall(StallFault::kInterfaceSwap, RouteKind::kDirect, 1s);
  expect_stall(StallFault::kInterfaceSwap, RouteKind::kRelayed, 1s);
}
TEST(Stall, BlackHoleFailsOverWithinTwoSeconds) {
  expect_stall(StallFault::kSilentCut, RouteKind::kDirect, 2s);
}
TEST(Stall, NatRebindingRecoversWithinTwoSeconds) {
  expect_stall(StallFault::kNatRebind, RouteKind::kDirect, 2s);
  expect_stall(StallFault::kNatRebind, RouteKind::kRelayed, 2s);
  expect_stall(StallFault::kNatAddress, RouteKind::kDirect, 2s);
  expect_stall(StallFault::kNatAddress, RouteKind::kRelayed, 2s);
}
TEST(Stall, HubRestartStallsOnlyRelayedPaths) {
  expect_stall(StallFault::kHubRestart, RouteKind::kDirect, 100ms);
  expect_stall(StallFault::kHubRestart, RouteKind::kRelayed, 1s + 3s);
}
TEST(Stall, ResumeRecoversWithinOneSecond) {
  for (const RouteKind route : {RouteKind::kDirect, RouteKind::kRelayed}) {
    expect_stall(StallFault::kSenderSleeps, route, 1s);
    expect_stall(StallFault::kReceiverSleeps, route, 1s);
  }
}
TEST(Stall, MtuDropDoesNotStallMessages) {
  expect_stall(StallFault::kMtuDrop, RouteKind::kDirect, 100ms);
  expect_stall(StallFault::kMtuDrop, RouteKind::kRelayed, 100ms);
}

}  // namespace
}  // namespace ginnel::sim

#include "sim/scenarios/node_schedule.h"

#include <gtest/gtest.h>
#include "base/testing/sweep.h"

namespace ginnel::sim {
namespace {

// `./dev soak node-links` runs 1000 seeds.
TEST(NodeSchedule, DeliversExactlyOnceOnRandomLinks) {
  for (std::uint64_t seed = 1; seed <= sweep_size(1u, 3u); ++seed)
    EXPECT_EQ(run_node_schedule(seed), "");
}

// The direct path is cut, and the first hub handshakes after an outage are lost.
TEST(NodeSchedule, RecoversQuicklyFromLostHubHandshakes) { EXPECT_EQ(run_node_schedule(419), ""); }

// A fast path turns slow with a high RTT, and pacing starts from the stale rate.
TEST(NodeSchedule, StaleRateDoesNotStallBulkFlow) {
  for (const std::uint64_t seed : {350u, 951u}) EXPECT_EQ(run_node_schedule(seed), "");
}

}  // namespace
}  // namespace ginnel::sim

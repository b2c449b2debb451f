#include "sim/node_schedule.h"

#include <gtest/gtest.h>

namespace ginnel::sim {
namespace {

// `./dev soak node-links` runs a thousand.
TEST(NodeSchedule, WhateverALinkDoesEveryMessageComesOnceAndSoon) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) EXPECT_EQ(run_node_schedule(seed), "");
}

// The direct way is cut, and the first handshakes with the hub after a blackout are lost.
TEST(NodeSchedule, MessagesDoNotWaitLongForTheHub) { EXPECT_EQ(run_node_schedule(419), ""); }

// A very fast path becomes slow and long, and the pace begins with the old rate.
TEST(NodeSchedule, AnOldRateDoesNotStallBulk) {
  for (const std::uint64_t seed : {350u, 951u}) EXPECT_EQ(run_node_schedule(seed), "");
}

}  // namespace
}  // namespace ginnel::sim

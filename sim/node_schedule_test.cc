#include "sim/node_schedule.h"

#include <gtest/gtest.h>

namespace ginnel::sim {
namespace {

// `./dev soak node-links` runs a thousand.
TEST(NodeSchedule, WhateverALinkDoesEveryMessageComesOnceAndSoon) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) EXPECT_EQ(run_node_schedule(seed), "");
}

}  // namespace
}  // namespace ginnel::sim

#include "node/core/identity/epoch.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

constexpr Wall kToday{1'800'000'000'000'000'000};

TEST(Epoch, IncreasesAfterStateLossOrRollback) {
  const std::uint64_t first = next_epoch({}, kToday);
  const std::uint64_t second = next_epoch(first, kToday + 1s);
  EXPECT_GT(second, first);
  EXPECT_GT(next_epoch(first, kToday + 2s), second);
  EXPECT_GT(next_epoch({}, kToday + 2s), second);
}

TEST(Epoch, IncreasesAfterClockRollback) {
  const std::uint64_t first = next_epoch({}, kToday);
  EXPECT_GT(next_epoch(first, kToday + -3600s), first);
  EXPECT_GT(next_epoch(first, Wall{0}), first);
}

TEST(Epoch, RecoversFromMaxStoredValue) {
  EXPECT_EQ(next_epoch(UINT64_MAX, kToday), next_epoch({}, kToday));
}

}  // namespace
}  // namespace ginnel::node

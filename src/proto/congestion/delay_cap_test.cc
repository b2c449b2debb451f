#include "proto/congestion/delay_cap.h"

#include <gtest/gtest.h>

#include <cmath>

namespace ginnel::congestion {
namespace {

constexpr Instant kCapStart{};

TEST(DelayCap, FollowsDeliveryRateWhileQueueIsLong) {
  DelayCap cap;
  cap.on_ack(kCapStart, {.rtt = 150ms, .rate = 1e6}, 50ms);
  EXPECT_TRUE(std::isinf(cap.bytes()));
  cap.on_ack(kCapStart, {.rtt = 400ms, .rate = 1e6}, 50ms);
  EXPECT_NEAR(cap.bytes(), 150'000, 1);
  cap.on_ack(kCapStart, {.rtt = 400ms, .rate = 100}, 50ms);
  EXPECT_EQ(cap.bytes(), 15'000);
  cap.on_ack(kCapStart, {.rtt = 60ms, .rate = 100}, 50ms);
  EXPECT_TRUE(std::isinf(cap.bytes()));
}

TEST(DelayCap, RarelyYieldsToQueueThatItCannotDrain) {
  DelayCap cap;
  Nanoseconds capped{0};
  for (Instant now = kCapStart; now < kCapStart + 10min; now = now + 400ms) {
    cap.on_ack(now, {.rtt = 400ms, .rate = 1e6, .is_round_start = true}, 50ms);
    if (!std::isinf(cap.bytes())) capped += 400ms;
  }
  EXPECT_GT(capped, 10s);
  EXPECT_LT(capped, 30s);
}

}  // namespace
}  // namespace ginnel::congestion

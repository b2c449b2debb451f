#include "proto/congestion/inflight_hi.h"

#include <gtest/gtest.h>

#include "base/rng.h"

namespace ginnel::congestion {
namespace {

TEST(InflightHi, FallsOncePerRoundTripAndRecovers) {
  const Instant start{};
  InflightHi limit;
  limit.add(true, 0);
  ASSERT_TRUE(limit.take_congestion_event(start, 100ms));
  limit.reduce(start, {.inflight = 100'000});
  EXPECT_NEAR(limit.bytes(), 70'000, 1);
  limit.add(true, 0);
  EXPECT_FALSE(limit.take_congestion_event(start + 90ms, 100ms));
  limit.on_ack(start + 4s, 1500);
  EXPECT_NEAR(limit.bytes(), 100'000, 1000);
  limit.on_ack(start + 11s, 1500);
  EXPECT_FALSE(limit.is_set());
}

TEST(InflightHi, RespondsOnlyToLossBeyondRandomRate) {
  Rng rng = Rng::from_seed(1);
  for (const double loss : {0.01, 0.03, 0.1}) {
    InflightHi limit;
    limit.reduce({}, {.inflight = 100'000});
    for (int i = 0; i < 5000; ++i) limit.add(rng.chance(loss), loss);
    EXPECT_FALSE(limit.is_set()) << loss;
    EXPECT_FALSE(limit.take_congestion_event({}, 100ms)) << loss;
    for (int i = 0; i < 2000; ++i) limit.add(rng.chance(4 * loss), loss);
    EXPECT_TRUE(limit.take_congestion_event({}, 100ms)) << loss;
  }
}

}  // namespace
}  // namespace ginnel::congestion

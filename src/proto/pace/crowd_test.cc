#include "proto/pace/crowd.h"

#include <gtest/gtest.h>

namespace ginnel::pace {
namespace {

constexpr double kCrowdRate = 1e6;

// A path on which all that is sent arrives.
struct CrowdedPath {
  Instant now = Instant{} + 1s;
  Crowd crowd{now, kCrowdRate, 100ms};
  std::uint64_t delivered = 0;
  Nanoseconds queue_max{0};

  void run(Nanoseconds time, Nanoseconds queue) {
    for (const Instant end = now + time; now < end;) {
      now = now + 1ms;
      delivered += static_cast<std::uint64_t>(kCrowdRate * 1.1e-3);
      crowd.handle(
          now,
          {.trip = 50ms + queue, .queue = queue, .delivered = delivered, .queue_max = queue_max});
    }
  }
};

TEST(Crowd, ABlackoutSaysNothingOfTheRate) {
  for (Nanoseconds begins = 500ms; begins < 800ms; begins += 20ms) {
    CrowdedPath path;
    path.run(begins, 50ms);
    path.now = path.now + 5s;
    path.run(100ms, 50ms);
    EXPECT_GT(path.crowd.rate(), kCrowdRate * 0.9) << begins / 1ms;
  }
}

TEST(Crowd, OthersMayPauseForAMoment) {
  CrowdedPath path;
  path.run(1s, 50ms);
  path.run(400ms, 0ms);
  EXPECT_FALSE(path.crowd.is_over());
  path.run(1s, 0ms);
  EXPECT_TRUE(path.crowd.is_over());
}

TEST(Crowd, IsOverForASenderThatHasOnlyAPacketNowAndThen) {
  CrowdedPath path;
  for (int i = 0; i < 5; ++i) {
    path.now = path.now + 1s;
    path.crowd.handle(path.now, {.trip = 50ms, .is_app_limited = true});
  }
  EXPECT_TRUE(path.crowd.is_over());
}

TEST(Crowd, YieldsNearAnOverflowUntilHalfOfTheQueueIsGone) {
  CrowdedPath path{.queue_max = 50ms};
  path.run(1s, 30ms);
  path.run(100ms, 40ms);
  path.run(100ms, 30ms);
  EXPECT_LT(path.crowd.pacing_rate(), path.crowd.rate() * 0.75);
  path.run(10ms, 20ms);
  EXPECT_EQ(path.crowd.pacing_rate(), path.crowd.rate());
  EXPECT_FALSE(path.crowd.take_yielded_in_vain());
}

TEST(Crowd, YieldsInVainIfTheQueueStaysOrIsBackAtOnce) {
  CrowdedPath stays{.queue_max = 50ms};
  stays.run(500ms, 45ms);
  EXPECT_TRUE(stays.crowd.take_yielded_in_vain());
  CrowdedPath returns{.queue_max = 50ms};
  for (const Nanoseconds queue : {45ms, 20ms, 45ms, 20ms}) returns.run(50ms, queue);
  EXPECT_TRUE(returns.crowd.take_yielded_in_vain());
}

TEST(Crowd, BeginsSlowerSinceTheQueueMayBeFull) {
  EXPECT_LT(CrowdedPath().crowd.pacing_rate(), kCrowdRate);
}

}  // namespace
}  // namespace ginnel::pace

#include "proto/pace/crowd.h"

#include <gtest/gtest.h>

#include <deque>

namespace ginnel::pace {
namespace {

constexpr double kCrowdRate = 1e6;

// Others keep the queue as it is, and fill a gap one round trip later.
struct CrowdedPath {
  double capacity = 2 * kCrowdRate;
  double dropped = 0;    // the part of what we send
  Nanoseconds pulse{0};  // the queue is so much longer for a moment, early in the cycle after a gap
  Instant now = Instant{} + 1s;
  Crowd crowd{now, kCrowdRate, 100ms};
  int gaps = 0;

  void run(Nanoseconds time, Nanoseconds queue) {
    for (const Instant end = now + time; now < end;) {
      now = now + 1ms;
      if (now >= gap_ends) send(now < gap_ends + 50ms ? std::max(queue - dip, 0ns) : queue);
      for (; !under_way.empty() && under_way.front().first <= now; under_way.pop_front())
        crowd.handle(now, under_way.front().second);
      if (const Nanoseconds gap = crowd.take_gap(); gap > 0ns) {
        ++gaps;
        gap_ends = now + gap;
        dip = std::chrono::duration_cast<Nanoseconds>(gap * (crowd.rate() / capacity));
      }
    }
  }
  void send(Nanoseconds queue) {
    sent += static_cast<std::uint64_t>(crowd.rate() * (1 - dropped) / 1000);
    if (now > gap_ends + 140ms && now < gap_ends + 170ms) queue += pulse;
    const Nanoseconds trip = 50ms + queue;
    under_way.push_back({now + trip, {.trip = trip, .queue = queue, .delivered = sent}});
  }

  std::deque<std::pair<Instant, Crowd::Answer>> under_way;
  std::uint64_t sent = 0;
  Instant gap_ends;
  Nanoseconds dip{0};
};

TEST(Crowd, ABlackoutSaysNothingOfTheRate) {
  for (Nanoseconds begins = 5s; begins < 5300ms; begins += 20ms) {
    CrowdedPath path;
    path.run(begins, 50ms);
    path.now = path.now + 5s;
    path.under_way.clear();
    path.run(400ms, 50ms);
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

TEST(Crowd, FindsHalfOfThePathFromAboveAndFromBelow) {
  for (const double capacity : {1.2e6, 6e6}) {
    CrowdedPath path{.capacity = capacity};
    path.run(10s, 45ms);
    EXPECT_NEAR(path.crowd.rate() / capacity, 0.5, 0.04);
    EXPECT_FALSE(path.crowd.doubts_queue());
  }
}

// bbr overflows the queue, and then drains it.
TEST(Crowd, AnOverloadThatIsOverDoesNotCountAsOurShare) {
  CrowdedPath path{.capacity = 2.6e6, .dropped = 0.08, .pulse = 10ms};
  path.run(6s, 45ms);
  EXPECT_NEAR(path.crowd.rate() / path.capacity, 0.5, 0.05);
}

TEST(Crowd, KeepsItsRateEvenlyOnceItHasHalf) {
  CrowdedPath path;
  path.run(10s, 45ms);
  const int gaps = path.gaps;
  path.run(10s, 45ms);
  EXPECT_GT(path.gaps, gaps);
  EXPECT_LE(path.gaps, gaps + 4);
}

TEST(Crowd, YieldsFirstHoweverSmallItsShareIs) {
  CrowdedPath path{.capacity = 6e6};
  path.run(1s, 45ms);
  EXPECT_LT(path.crowd.rate(), kCrowdRate * 0.95);
}

TEST(Crowd, DoubtsAQueueThatNoGapMakesShorter) {
  CrowdedPath path;
  path.run(10s, 45ms);
  path.capacity = 1e12;
  path.run(4s, 45ms);
  EXPECT_TRUE(path.crowd.doubts_queue());
}

}  // namespace
}  // namespace ginnel::pace

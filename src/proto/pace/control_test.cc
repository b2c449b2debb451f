#include "proto/pace/control.h"

#include <gtest/gtest.h>

namespace ginnel::pace {
namespace {

constexpr double kSmallRate = 100e3;  // bytes per second of a sender that has little to send

// Its receipts, ten in each round trip.
void let_answer(Control& control, Instant& now, int rounds, Nanoseconds trip,
                double rate = kSmallRate, std::size_t in_flight = 1000) {
  static constexpr int kEach = 10;
  for (int i = 1; i <= rounds * kEach; ++i) {
    now = now + trip / kEach;
    control.handle(now,
                   {.round_trip = trip,
                    .rate = rate,
                    .is_app_limited = true,
                    .is_round_start = i % kEach == 0},
                   in_flight, static_cast<std::uint64_t>(now.ns / 10'000));
  }
}

// Acknowledgements wait behind the bulk of the other direction. When bulk follows in their own one,
// it must not begin at their rate.
TEST(PaceControl, AQueueBehindASmallFlowDoesNotMeanThatItFillsThePath) {
  Control control;
  Instant now = Instant{} + 1s;
  let_answer(control, now, 3, 100ms);
  let_answer(control, now, 10, 160ms);
  let_answer(control, now, 10, 100ms);
  EXPECT_GT(control.pacing_rate(), 1.5 * kSmallRate);
}

// TCP pauses in each round while it waits for repetitions. To begin anew would send its whole
// window at ten times the rate.
TEST(PaceControl, ASenderThatPausesWithMuchUnderWayKeepsItsRate) {
  constexpr double kRate = 2e6;
  constexpr std::size_t kUnderWay = 200'000;
  Control control;
  Instant now = Instant{} + 1s;
  control.take_over(now, {.rate = kRate});
  let_answer(control, now, 3, 100ms, kRate, kUnderWay);
  for (int i = 0; i < 100; ++i) control.losses().note(0, true, false);  // which ends the start
  let_answer(control, now, 1, 100ms, kRate, kUnderWay);
  for (int i = 0; i < 1000; ++i) control.losses().note(0, false, false);
  let_answer(control, now, 10, 100ms, kRate, kUnderWay);
  EXPECT_LT(control.pacing_rate(), 1.5 * kRate);
}

// The first window went at ten times that rate.
TEST(PaceControl, ItGoesOnOnlyALittleFasterThanTheSenderBefore) {
  Control control(200ms);
  control.take_over(Instant{} + 1s, {.rate = 1e6, .shortest_trip = 200ms});
  EXPECT_GT(control.pacing_rate(), 1e6);
  EXPECT_LT(control.pacing_rate(), 1.5e6);
}

TEST(PaceControl, TheRateOfAPathThatIsFullNowReplacesAnOldOne) {
  Control control;
  for (const double rate : {1e6, 8e6, 0.5e6}) {
    control.take_over(Instant{} + 1s, {.rate = rate, .shortest_trip = 50ms, .is_full = true});
    EXPECT_EQ(control.rate(), rate);
  }
}

// Only the first packets of each window come through, so there is silence between the answers.
TEST(PaceControl, InACrowdItSlowsDownWhenNearlyAllIsLost) {
  constexpr double kRate = 1e6;
  Control control;
  Instant now = Instant{} + 1s;
  control.take_over(now, {.rate = kRate, .shortest_trip = 20ms, .is_full = true});
  let_answer(control, now, 3, 150ms, kRate, 150'000);
  ASSERT_TRUE(control.is_crowded());
  for (int i = 0; i < 1000; ++i) control.losses().note(0, i % 10 > 0, false);
  for (int i = 0; i < 10; ++i) {
    now = now + 400ms;
    control.handle(now, {.round_trip = 150ms}, 150'000,
                   static_cast<std::uint64_t>(now.ns / 10'000));
  }
  EXPECT_LT(control.pacing_rate(), 3 * kSmallRate);
  EXPECT_GT(control.pacing_rate(), kSmallRate);
}

}  // namespace
}  // namespace ginnel::pace

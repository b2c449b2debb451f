#include "proto/path/trial.h"

#include <gtest/gtest.h>

#include <map>

#include "base/rng.h"

namespace ginnel::path {
namespace {

constexpr std::uint32_t kTrialRate = 500'000;

// A token bucket with a queue. The rate is a multiple of kTrialRate.
struct Bottleneck {
  double rate = 1;
  Nanoseconds burst = 0ms, queue = 100ms;
  Instant free_at;
  std::optional<Instant> pass(Instant now, bool is_filler) {
    if (rate == 0 || (is_filler && free_at > now + queue)) return std::nullopt;
    const auto time = 1us * static_cast<int>(1e6 * TrialFrame::kFillerBytes / (rate * kTrialRate));
    if (is_filler) free_at = std::max(free_at, now - burst) + time;
    return std::max(now, free_at);
  }
};

// The parameter is the seed, and determines which end sends. A fifth of the control frames are
// lost.
class TrialPair : public ::testing::TestWithParam<int> {
 protected:
  TrialResult run(Bottleneck current, Bottleneck alternative,
                  TrialPlan::Goal goal = TrialPlan::Goal::kCompare) {
    const bool sends = GetParam() % 2 == 0;
    const Instant start = Instant{} + 1h;
    std::array ends = {Trial(start, Trial::State::kStarting, 1, {kTrialRate, goal, sends}, 7),
                       Trial(start, Trial::State::kListening, 1, {kTrialRate, goal, !sends}, 9)};
    std::multimap<Instant, std::pair<int, TrialFrame>> in_flight;
    for (Instant now = start; now < start + 6s; now = now + 1ms) {
      while (!in_flight.empty() && in_flight.begin()->first <= now) {
        const auto [to, frame] = in_flight.extract(in_flight.begin()).mapped();
        ends[to].handle_frame(now, frame);
      }
      for (const int from : {0, 1}) {
        while (const auto out = ends[from].poll(now)) {
          const bool is_filler = out->frame.step == TrialFrame::Step::kFiller;
          filler_ += is_filler;
          const auto at =
              (out->via == Trial::Via::kCurrent ? current : alternative).pass(now, is_filler);
          if (at && (is_filler || rng_.chance(0.8)))
            in_flight.insert({*at + 30ms, {1 - from, out->frame}});
        }
      }
    }
    EXPECT_FALSE(ends[0].next_timeout() || ends[1].next_timeout());
    EXPECT_EQ(ends[0].result().is_better, ends[1].result().is_better);
    return ends[0].result();
  }

  Rng rng_ = Rng::from_seed(GetParam());
  int filler_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Seeds, TrialPair, ::testing::Range(0, 6));

TEST_P(TrialPair, WiderPathWins) {
  const TrialResult result = run({1}, {1.5});
  EXPECT_TRUE(result.is_better);
  EXPECT_NEAR(result.rate.value_or(0), 1.5 * kTrialRate, 0.1 * kTrialRate);
}

TEST_P(TrialPair, EqualPathCostsOneShortTrain) {
  EXPECT_FALSE(run({1}, {1}).is_better);
  EXPECT_EQ(filler_, 15);
}

TEST_P(TrialPair, BurstAllowanceIsNotTakenForCapacity) {
  EXPECT_FALSE(run({1}, {0.6, 1s, 0s}).is_better);
  EXPECT_TRUE(run({1, 200ms, 0s}, {10}).is_better);
}

TEST_P(TrialPair, PathWithRoomIsKept) { EXPECT_FALSE(run({4}, {10}).is_better); }

TEST_P(TrialPair, TcpWinsOnlyByWideMarginOverFullPath) {
  EXPECT_TRUE(run({1}, {3}, TrialPlan::Goal::kTcp).is_better);
  EXPECT_FALSE(run({1}, {1.5}, TrialPlan::Goal::kTcp).is_better);
}

TEST_P(TrialPair, TcpGetsNoFillerIfItCannotWin) {
  const TrialResult result = run({2}, {10}, TrialPlan::Goal::kTcp);
  EXPECT_FALSE(result.is_better);
  EXPECT_EQ(result.trains, 4);  // the control trains
}

TEST_P(TrialPair, TcpCanWinWhileThrottledTrafficDips) {
  EXPECT_TRUE(run({1.5}, {10}, TrialPlan::Goal::kTcp).is_better);
  EXPECT_FALSE(run({1.5}, {2.3}, TrialPlan::Goal::kTcp).is_better);
}

TEST_P(TrialPair, DeadPathGetsNoFiller) {
  EXPECT_FALSE(run({1}, {0}).is_answered);
  EXPECT_EQ(filler_, 0);
}

TEST(TrialResponder, SendsNoFillerUntilCookieReturns) {
  Trial trial({}, Trial::State::kListening, 1, {kTrialRate, TrialPlan::Goal::kCompare, true}, 9);
  for (const auto step :
       {TrialFrame::Step::kAnswer, TrialFrame::Step::kStart, TrialFrame::Step::kReady,
        TrialFrame::Step::kFiller, TrialFrame::Step::kReport}) {
    trial.handle_frame({}, {.id = 1, .step = step, .value = 8});
    while (const auto out = trial.poll({})) EXPECT_EQ(out->frame.step, TrialFrame::Step::kReady);
  }
  trial.handle_frame({}, {.id = 1, .step = TrialFrame::Step::kStart, .value = 9});
  EXPECT_EQ(trial.poll({}).value().frame.step, TrialFrame::Step::kFiller);
}

TEST(TrialOfBlockedFlow, FreshPortWinsOnlyIfOldOneStaysSilent) {
  for (const bool has_recovered : {false, true}) {
    Trial trial({}, Trial::State::kStarting, 1, {.is_fresh_port = true}, 9);
    trial.handle_frame({}, {.id = 1, .step = TrialFrame::Step::kReady});
    EXPECT_EQ(trial.poll({}).value().via, Trial::Via::kDirect);
    if (has_recovered) trial.handle_frame({}, {.id = 1, .step = TrialFrame::Step::kCheckReply});
    EXPECT_FALSE(trial.poll(Instant{} + 5s));
    EXPECT_EQ(trial.result().is_better, !has_recovered);
  }
}

}  // namespace
}  // namespace ginnel::path

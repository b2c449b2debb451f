// Statistical behavior over many seeds. sim/links/triangle_test.cc tests complete nodes.
#include "proto/path/comparator.h"

#include <gtest/gtest.h>

#include "base/rng.h"

namespace ginnel::path {
namespace {

constexpr PathId kDetourRelay{1};

// A leader and a follower with a direct path and one relay.
class ComparedPaths {
 public:
  struct Model {
    Nanoseconds rtt;
    double loss = 0;  // per round trip
    Nanoseconds jitter{};
  };
  ComparedPaths(std::uint64_t seed, Model direct_model, Model relay_model)
      : direct(direct_model), relayed(relay_model), rng_(Rng::from_seed(seed)) {
    for (PathComparator* end : {&leader, &follower}) {
      end->set_relays(now, {RelayPath({.path = kDetourRelay}, 1500, 1)});
      end->set_default(now, kSocket, {});
    }
  }
  // Returns the number of path changes.
  int run(Nanoseconds time) {
    int changes = 0;
    for (const Instant end = now + time; now < end;) {
      const auto before = leader.detour();
      step();
      changes += leader.detour() != before;
    }
    return changes;
  }

  Model direct, relayed;
  PathComparator leader{true, Preference::kAuto}, follower{false, Preference::kAuto};
  Instant now;
  int relay_probes = 0;

 private:
  void step() {
    leader.set_traffic(now, now, {});
    now = *leader.next_timeout();
    for (; !acks_.empty() && acks_.begin()->first <= now; acks_.erase(acks_.begin())) {
      const auto& [at, ack] = *acks_.begin();
      leader.handle_ack(at, ack.first, ack.second);
    }
    leader.handle_timeout(now, queue_);
    std::array<std::byte, 64> slot;
    while (const auto sent = queue_.poll(slot)) {
      relay_probes += sent->path != kSocket;
      const Model& model = sent->path == kSocket ? direct : relayed;
      if (rng_.chance(model.loss)) continue;
      const auto frame = Measure::parse(Bytes(slot).first(sent->size).subspan(kFrameHeaderBytes));
      acks_.emplace(now + model.rtt + rng_.between(0ns, model.jitter + 1ns),
                    std::pair(sent->path, follower.handle_measure(now, sent->path, *frame)));
    }
  }

  Rng rng_;
  OutgoingQueue queue_;
  std::multimap<Instant, std::pair<PathId, MeasureAck>> acks_;
};

TEST(PathCostFunction, AddsExpectedRetransmissionTime) {
  EXPECT_EQ(path_cost(60ms, 0), 60ms);
  EXPECT_EQ(path_cost(200ms, 0.5), 1400ms);
  EXPECT_LT(path_cost(0ms, 1), 10s);
}

// Answers two probes per second for five seconds, and returns the estimated RTT.
class LoadedPath : public ::testing::Test {
 protected:
  void SetUp() override { estimate(40ms, {}); }
  Nanoseconds estimate(Nanoseconds rtt, const Load& load) {
    for (std::uint32_t sequence = 0; sequence < 10; ++sequence, now_ = now_ + 500ms) {
      estimator_.on_sent(now_, sequence);
      estimator_.on_response(now_ + rtt, sequence, load);
    }
    return estimator_.quality()->rtt;
  }

  QualityEstimator estimator_;
  Instant now_;
};

TEST_F(LoadedPath, ControllerSeparatesQueueFromRouteChange) {
  EXPECT_EQ(estimate(300ms, {1e6, 1e6, 40ms}), 40ms);
  EXPECT_EQ(estimate(300ms, {1e6, 1e6, 240ms}), 240ms);
}

TEST_F(LoadedPath, DelayCountsOnceLoadIsFarBelowDeliveredRate) {
  EXPECT_EQ(estimate(300ms, {.offered = 2e6, .delivered = 1e6}), 40ms);
  EXPECT_EQ(estimate(300ms, {.offered = 9e5, .delivered = 9e5}), 40ms);
  EXPECT_EQ(estimate(300ms, {.offered = 3e5, .delivered = 3e5}), 300ms);
}

TEST(PathComparison, HeavyLossCountsButSingleOutageDoesNot) {
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    ComparedPaths paths(seed, {40ms}, {60ms});
    paths.run(10s);
    paths.direct.loss = 1;
    paths.run(10s);
    paths.direct.loss = 0;
    EXPECT_EQ(paths.run(40s), 0) << seed;
    paths.direct.loss = 0.8;
    EXPECT_EQ(paths.run(60s), 1) << seed;
  }
}

TEST(PathComparison, StopsBypassingDirectPathThatStaysDown) {
  ComparedPaths paths(1, {240ms}, {60ms});
  paths.run(10s);
  paths.leader.set_default(paths.now, kDetourRelay, {});
  paths.run(50s);
  EXPECT_TRUE(paths.leader.is_bypassing());
  paths.run(20s);
  EXPECT_FALSE(paths.leader.is_bypassing());
}

TEST(PathComparison, MarginDependsOnBothPreferences) {
  using enum Preference;
  const auto detours = [](Nanoseconds relay_rtt, Preference first, Preference second) {
    ComparedPaths paths(1, {100ms}, {relay_rtt});
    paths.leader.set_preference(first);
    paths.follower.set_preference(second);
    paths.run(30s);
    EXPECT_EQ(paths.leader.detour(), paths.follower.detour());
    return paths.leader.detour().has_value();
  };
  EXPECT_TRUE(detours(55ms, kAuto, kAuto));
  EXPECT_FALSE(detours(65ms, kAuto, kAuto));
  EXPECT_TRUE(detours(85ms, kFastest, kAuto));
  EXPECT_TRUE(detours(85ms, kAuto, kFastest));
  EXPECT_FALSE(detours(95ms, kFastest, kFastest));
  EXPECT_FALSE(detours(10ms, kDirect, kFastest));
  EXPECT_FALSE(detours(10ms, kFastest, kDirect));
}

TEST(PathComparison, FollowerDatesResultByPreviousProbe) {
  ComparedPaths paths(1, {40ms}, {60ms});
  const Instant later = paths.now + 60s;
  paths.follower.handle_measure(paths.now, kDetourRelay, {.sequence = 1});
  paths.follower.handle_measure(later, kDetourRelay, {.sequence = 2, .rtt_us = 60'000});
  EXPECT_EQ(later - paths.follower.measurements(later).at(0).at, 60s);
}

TEST(PathComparison, ReportsWhichEndPrefersDirect) {
  using enum Preference;
  ComparedPaths paths(1, {40ms}, {60ms});
  const auto pinned_by = [&](Preference first, Preference second) {
    paths.leader.set_preference(first);
    paths.follower.set_preference(second);
    paths.run(40s);
    return std::pair(paths.leader.pinned_by(paths.now), paths.follower.pinned_by(paths.now));
  };
  EXPECT_EQ(pinned_by(kAuto, kDirect), std::pair(PinnedBy::kPeer, PinnedBy::kSelf));
  EXPECT_EQ(pinned_by(kAuto, kAuto), std::pair(PinnedBy::kNone, PinnedBy::kNone));
  EXPECT_EQ(pinned_by(kDirect, kAuto), std::pair(PinnedBy::kSelf, PinnedBy::kProbablyPeer));
}

TEST(PathComparison, LossAloneCausesStableDetour) {
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    ComparedPaths paths(seed, {60ms, 0.2}, {70ms});
    EXPECT_EQ(paths.run(5min), 1) << seed;
    paths.direct.loss = 0;
    EXPECT_EQ(paths.run(40s), 1) << seed;
  }
}

TEST(PathComparison, SharedLossAndJitterCauseNoDetour) {
  for (std::uint64_t seed = 0; seed < 10; ++seed)
    EXPECT_EQ(ComparedPaths(seed, {40ms, 0.1, 80ms}, {50ms, 0.1, 80ms}).run(10min), 0) << seed;
}

TEST(PathComparison, JitterAtThresholdDoesNotFlap) {
  for (std::uint64_t seed = 0; seed < 10; ++seed)
    EXPECT_LE(ComparedPaths(seed, {80ms, 0, 40ms}, {48ms, 0, 24ms}).run(10min), 1) << seed;
}

TEST(PathComparison, OscillatingPathIsDamped) {
  ComparedPaths paths(1, {40ms}, {60ms});
  int changes = 0;
  for (int phase = 0; phase < 60; ++phase) {
    paths.direct.rtt = phase % 2 == 0 ? 240ms : 40ms;
    changes += paths.run(20s);
  }
  EXPECT_GE(changes, 2);
  EXPECT_LE(changes, 10);
}

TEST(PathComparison, SlowerRelayIsProbedRarely) {
  ComparedPaths paths(1, {40ms}, {60ms});
  paths.run(60s);
  EXPECT_LE(paths.relay_probes, 6);
}

TEST(PathComparison, FollowerIgnoresOvertakenChoice) {
  ComparedPaths paths(1, {40ms}, {60ms});
  paths.follower.handle_measure({}, kDetourRelay, {9, Measure::Detour::kThisPath});
  paths.follower.handle_measure({}, kSocket, {8});
  EXPECT_TRUE(paths.follower.detour());
  paths.follower.handle_measure(Instant{} + 5s, kSocket, {1});  // the leader has restarted
  EXPECT_FALSE(paths.follower.detour());
}

TEST(PathComparison, FollowerBoundsReportedRtt) {
  ComparedPaths paths(1, {40ms}, {60ms});
  paths.follower.handle_measure({}, kSocket, {.sequence = 1, .rtt_us = UINT32_MAX});
  EXPECT_EQ(paths.follower.measurements({}).at(0).rtt, QualityEstimator::kProbeTimeout);
}

TEST(PathComparison, LeaderCannotOverrideDirectPreference) {
  ComparedPaths paths(1, {40ms}, {60ms});
  paths.follower.set_preference(Preference::kDirect);
  paths.follower.handle_measure({}, kDetourRelay, {1, Measure::Detour::kThisPath});
  EXPECT_FALSE(paths.follower.detour());
}

}  // namespace
}  // namespace ginnel::path

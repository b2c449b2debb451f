// Statistical behavior over many seeds. sim/links/triangle_test.cc tests complete nodes.
#include "proto/path/agent.h"

#include <gtest/gtest.h>

#include "base/rng.h"

namespace ginnel::path {
namespace {

constexpr PathId kDetourRelay{1};
const Endpoint kRemote{Address::v4(203, 0, 113, 1), 4000};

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
    direct = {direct.rtt};
    for (PathAgent* end : {&leader, &follower}) {
      end->set_relays(now, {{.path = kDetourRelay, .endpoint = kRemote}});
      end->add_punched(now, kRemote);
    }
    while (!leader.has_direct_path() || !follower.has_direct_path()) step();
    direct = direct_model;
  }
  void tell_follower(Instant at, PathId path, const Measure& measure) {
    ByteVector body(64);
    body.resize(wire::write(measure, body));
    EXPECT_TRUE(follower.handle_measure(at, path, kRemote, body));
  }
  // Returns the number of path changes.
  int run(Nanoseconds time) {
    int changes = 0;
    for (const Instant end = now + time; now < end;) {
      const auto before = leader.detour();
      leader.set_traffic(now, now, {});
      step();
      changes += leader.detour() != before;
    }
    return changes;
  }
  // The leader sends `rate` bytes per second, and all of them arrive. A trial finds that its path
  // carries `capacity`, or all the filler if that is less. Returns the number of trials.
  int carry(double rate, Nanoseconds time, double capacity = kUnlimitedRate) {
    int trials = 0;
    for (const Instant end = now + time; now < end;) {
      leader.set_traffic(now, now, {.sent_bytes = carried_bytes_});
      follower.set_traffic(now, now, {.received_bytes = carried_bytes_});
      const Instant before = now;
      step();
      carried_bytes_ += static_cast<std::uint64_t>(rate * to_seconds(now - before));
      const auto request = leader.poll_trial();
      if (!request) continue;
      ++trials;
      const double arrived = std::min(capacity, Trial::kLongTrainGain * request->plan.rate);
      leader.handle_trial_result(now, {.is_answered = true, .trains = 2, .rate = arrived});
    }
    return trials;
  }

  Model direct, relayed;
  ProbeBudget budget{{}};
  PathAgent leader{{}, {.punch = false, .is_leader = true}, budget, Rng::from_seed(1)};
  PathAgent follower{{}, {.punch = false}, budget, Rng::from_seed(2)};
  Instant now;
  int relay_probes = 0;

 private:
  struct Packet {
    PathAgent* to;
    PathId path;
    ByteVector frame;
  };
  void step() {
    for (PathAgent* end : {&leader, &follower}) {
      end->handle_timeout(now);
      std::array<std::byte, 1500> slot;
      while (const auto sent = end->poll_transmit(now, slot))
        send({end == &leader ? &follower : &leader, sent->path,
              to_vector(Bytes(slot).first(sent->size))});
    }
    auto next = earlier(now + 250ms, earlier(leader.next_timeout(), follower.next_timeout()));
    if (!in_flight_.empty()) next = earlier(next, in_flight_.begin()->first);
    now = std::max(now, *next);
    while (!in_flight_.empty() && in_flight_.begin()->first <= now)
      deliver(in_flight_.extract(in_flight_.begin()).mapped());
  }
  // Requests suffer all the loss, and responses all the delay. The loss applies only to MEASURE,
  // unless it is total, so that the direct path stays validated.
  void send(Packet packet) {
    const auto type = static_cast<FrameType>(packet.frame[0]);
    const Model& model = packet.path == kSocket ? direct : relayed;
    const bool is_measure = type == FrameType::kMeasure;
    relay_probes += is_measure && packet.path != kSocket;
    if (model.loss == 1 || (is_measure && rng_.chance(model.loss))) return;
    const bool is_request = is_measure || type == FrameType::kProbe;
    in_flight_.emplace(is_request ? now : now + model.rtt + rng_.between(0ns, model.jitter + 1ns),
                       std::move(packet));
  }
  void deliver(const Packet& packet) {
    const auto& [to, path, frame] = packet;
    const auto type = static_cast<FrameType>(frame[0]);
    const ConstBytes body = ConstBytes(frame).subspan(wire::kFrameHeaderBytes);
    to->handle_authenticated(now, path, kRemote);
    if (type == FrameType::kProbe) (void)to->handle_probe(now, path, kRemote, body, frame.size());
    if (type == FrameType::kProbeResponse)
      (void)to->handle_probe_response(now, path, kRemote, body);
    if (type == FrameType::kMeasure) (void)to->handle_measure(now, path, kRemote, body);
    if (type == FrameType::kMeasureAck) (void)to->handle_measure_ack(now, path, kRemote, body);
  }

  Rng rng_;
  std::multimap<Instant, Packet> in_flight_;
  std::uint64_t carried_bytes_ = 0;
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
    for (int i = 0; i < 10; ++i, now_ = now_ + 500ms) {
      monitor_.on_probe_sent(now_, ++id_);
      monitor_.on_response(now_ + rtt, id_, load);
    }
    return monitor_.estimate(now_).quality->rtt;
  }

  PathMonitor monitor_;
  std::uint64_t id_ = 0;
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

TEST(PathComparison, StopsAvoidingDirectPathThatStaysDown) {
  ComparedPaths paths(1, {240ms}, {60ms});
  paths.run(10s);
  paths.direct.loss = 1;
  paths.run(50s);
  EXPECT_TRUE(paths.leader.is_avoiding_direct());
  paths.run(20s);
  EXPECT_FALSE(paths.leader.is_avoiding_direct());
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
  paths.tell_follower(paths.now, kDetourRelay, {.sequence = 1});
  paths.tell_follower(later, kDetourRelay, {.sequence = 2, .rtt_us = 60'000});
  EXPECT_EQ(later - paths.follower.measurements(later).at(0).at, 60s);
}

TEST(PathComparison, BothEndsExplainTheChoice) {
  using enum Verdict;
  ComparedPaths paths(1, {240ms}, {60ms});
  const auto after = [&](Nanoseconds time) {
    paths.run(time);
    EXPECT_EQ(paths.leader.explanation(), paths.follower.explanation());
    return paths.follower.explanation();
  };
  EXPECT_EQ(after(20s), (Explanation{kStillBetter, kLowerCost}));
  paths.direct.rtt = 40ms;
  EXPECT_EQ(after(6s), (Explanation{kBest, kPreferredUp}));
  paths.direct.rtt = 240ms;
  EXPECT_EQ(after(6s), (Explanation{kHeldDown, kPreferredUp}));
  for (PathAgent* end : {&paths.leader, &paths.follower}) {
    EXPECT_EQ(after(20s), (Explanation{kStillBetter, kLowerCost}));
    end->set_preference(Preference::kDirect);
    EXPECT_EQ(after(3s), (Explanation{kPinned, kPinned}));
    end->set_preference(Preference::kAuto);
  }
  paths.run(20s);
  paths.relayed.loss = 1;
  EXPECT_EQ(after(6s), (Explanation{kBest, kFailover}));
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

// The trial is scaled to the moderate traffic, so it stays far below the rate of the transfer.
TEST(PathComparison, EarlierTransferRulesOutOnlyARelayThatItsTrialFills) {
  for (const bool is_narrow : {false, true}) {
    ComparedPaths paths(1, {240ms}, {60ms});
    paths.leader.set_preference(Preference::kDirect);
    paths.carry(600e3, 10s);
    paths.carry(40e3, 10s);
    paths.leader.set_preference(Preference::kAuto);
    EXPECT_EQ(paths.carry(40e3, 60s, is_narrow ? 60e3 : 1e6), 1) << is_narrow;
    EXPECT_EQ(paths.leader.detour().has_value(), !is_narrow);
    EXPECT_EQ(paths.leader.explanation().verdict,
              is_narrow ? Verdict::kCarriesLess : Verdict::kStillBetter);
  }
}

TEST(PathComparison, SlowerRelayIsProbedRarely) {
  ComparedPaths paths(1, {40ms}, {60ms});
  paths.run(60s);
  EXPECT_LE(paths.relay_probes, 6);
}

TEST(PathComparison, FollowerIgnoresOvertakenChoice) {
  ComparedPaths paths(1, {40ms}, {60ms});
  paths.tell_follower({}, kDetourRelay, {9, Measure::Detour::kThisPath});
  paths.tell_follower({}, kSocket, {8});
  EXPECT_TRUE(paths.follower.detour());
  paths.tell_follower(Instant{} + 5s, kSocket, {1});  // the leader has restarted
  EXPECT_FALSE(paths.follower.detour());
}

TEST(PathComparison, FollowerBoundsReportedRtt) {
  ComparedPaths paths(1, {40ms}, {60ms});
  paths.tell_follower({}, kSocket, {.sequence = 1, .rtt_us = UINT32_MAX});
  EXPECT_EQ(paths.follower.measurements({}).at(0).rtt, 3s);
}

TEST(PathComparison, LeaderCannotOverrideDirectPreference) {
  ComparedPaths paths(1, {40ms}, {60ms});
  paths.follower.set_preference(Preference::kDirect);
  paths.tell_follower({}, kDetourRelay, {1, Measure::Detour::kThisPath});
  EXPECT_FALSE(paths.follower.detour());
}

}  // namespace
}  // namespace ginnel::path

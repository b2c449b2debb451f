#include "node/core/session_state/step_aside_policy.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "base/rng.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kStep = 200ms;
constexpr Nanoseconds kRtt = 50ms;

// A transfer over a path with a high RTT. Rates are in Mbit/s.
struct Transfer {
  double managed = 0;
  double unaided = 0;
  double loss = 0;
  bool is_cubic = false;  // leaves the managed path with a large window, which each loss reduces

  StepAsidePolicy policy{};
  StepAsidePolicy::Sample sample{};
  Instant repairing_until{};
  int reductions = 0;
  int lossy_samples = 0;  // since the last report
  int changes = 0;
  Nanoseconds time_aside{0};
};

// The control thread is saturated while it manages `capacity` Mbit/s or more.
struct Server {
  void run(Nanoseconds time) {
    for (const Instant end = now + time; now < end;) {
      now = now + kStep;
      double managed = 0, total = 0;
      for (Transfer& transfer : transfers) {
        if (!transfer.policy.is_aside()) managed += transfer.managed;
        advance(transfer);
        total += transfer.policy.offloaded_rate(now);
      }
      busy += std::chrono::duration_cast<Nanoseconds>(kStep * std::min(managed / capacity, 1.));
      load.set_busy_time(now, busy);
      load.set_offloaded_rate(now, total);
    }
  }
  void advance(Transfer& transfer) {
    const bool is_aside = transfer.policy.is_aside();
    if (!is_aside) transfer.reductions = 0;
    StepAsidePolicy::Sample& sample = transfer.sample;
    bool has_lost = false;
    for (Nanoseconds time{0}; time < kStep; time += kRtt) {
      const double bytes =
          (0.9 + 0.2 * rng.uniform()) * rate(transfer) * 125'000 * to_seconds(kRtt);
      sample.bulk.ip_bytes += static_cast<std::uint64_t>(bytes);
      if (!rng.chance(1 - std::pow(1 - transfer.loss, bytes / 1400))) continue;
      has_lost = true;
      ++transfer.reductions;
    }
    if (has_lost) record_loss(transfer);
    sample.total_bytes = sample.bulk.ip_bytes;
    sample.rtt = kRtt;
    sample.is_managed = !is_aside;
    sample.is_repairing = now < transfer.repairing_until;
    const StepAsidePolicy::Change change = transfer.policy.update(now, sample, load, slowdown);
    transfer.changes += change != StepAsidePolicy::Change::kNone;
    if (change == StepAsidePolicy::Change::kStepAside) transfer.repairing_until = now;
    if (change == StepAsidePolicy::Change::kRepair) transfer.repairing_until = now + 60s;
    if (is_aside) transfer.time_aside += kStep;
  }
  static double rate(const Transfer& transfer) {
    if (!transfer.policy.is_aside()) return transfer.managed;
    const double left = 2.8 * transfer.managed * std::pow(0.7, transfer.reductions);
    return std::max(transfer.unaided, transfer.is_cubic ? left : 0);
  }
  // The transport sees every loss of a managed packet. The peer reports only recurring loss.
  void record_loss(Transfer& transfer) const {
    if (!transfer.policy.is_aside()) transfer.sample.last_loss = now;
    if (++transfer.lossy_samples < kTunables.meter.lossy_samples_min) return;
    transfer.lossy_samples = 0;
    transfer.sample.last_loss = transfer.sample.loss_reported_at = now;
    transfer.policy.on_loss_report();
    if (!transfer.policy.is_aside()) transfer.repairing_until = now + 60s;
  }
  // Runs until every transfer has had time to see its loss, without saturating the thread.
  void warm_up() {
    const double real_capacity = std::exchange(capacity, 1e9);
    run(20s);
    capacity = real_capacity;
  }
  std::ptrdiff_t count_aside() const {
    return std::ranges::count_if(transfers, [](const Transfer& t) { return t.policy.is_aside(); });
  }

  std::vector<Transfer> transfers;
  double capacity = 300;
  ControlLoad load{};
  JointSlowdown slowdown{};
  Instant now = Instant{} + 1h;
  Nanoseconds busy{0};
  Rng rng{Rng::Key{}};
};

std::vector<Transfer> eight(const Transfer& transfer) { return std::vector<Transfer>(8, transfer); }

TEST(StepAsidePolicy, TrafficThatIgnoresLossLeavesSaturatedThreadPermanently) {
  Server server{eight({.managed = 40, .unaided = 100, .loss = 0.001})};
  server.warm_up();
  server.run(5s);
  EXPECT_EQ(server.count_aside(), 8);
  server.run(1h);
  for (const Transfer& transfer : server.transfers) EXPECT_EQ(transfer.changes, 1);
}

TEST(StepAsidePolicy, TrafficThatNeedsRepairIsTriedAloneAndRarely) {
  for (const double managed : {26., 55.}) {
    const Transfer cubic{.managed = managed, .unaided = 12, .loss = 0.001, .is_cubic = true};
    Server server{eight(cubic), 7 * managed};
    server.warm_up();
    for (Nanoseconds time{0}; time < 1h; time += kStep) {
      server.run(kStep);
      ASSERT_LE(server.count_aside(), 1) << managed;
    }
    for (const Transfer& transfer : server.transfers) {
      EXPECT_GT(transfer.time_aside, 0s);
      EXPECT_LT(transfer.time_aside, 15s);
    }
  }
}

TEST(StepAsidePolicy, EachPathOfMixedTrafficFindsItsBetterMode) {
  Server server{eight({.managed = 40, .unaided = 100, .loss = 0.001}), 100};
  for (std::size_t i = 0; i < 8; i += 2) server.transfers[i].unaided = 12;
  server.warm_up();
  server.run(10min);
  for (const Transfer& transfer : server.transfers)
    EXPECT_EQ(transfer.time_aside > 9min, transfer.unaided > transfer.managed);
}

TEST(StepAsidePolicy, TransferThatStartsOnSaturatedThreadGetsItsLossRepaired) {
  Server server{eight({.managed = 55, .unaided = 12, .loss = 0.001, .is_cubic = true})};
  server.warm_up();
  server.run(5s);
  Transfer& late = server.transfers.emplace_back(Transfer{.managed = 2, .unaided = 12});
  server.run(1s);
  ASSERT_TRUE(late.policy.is_aside());
  late.managed = 55;
  late.loss = 0.001;
  server.run(10min);
  EXPECT_LT(late.time_aside, 20s);
}

// The fast transfer loses about two packets per second.
TEST(StepAsidePolicy, NoTrialWithoutSaturationOrForFastOrSlowTransfer) {
  struct Case {
    double mbits, loss, capacity;
  };
  for (const Case& c : {Case{100, 0.001, 300}, Case{400, 5e-5, 400}, Case{2, 0.02, 2}}) {
    Server server{{{.managed = c.mbits, .unaided = 1, .loss = c.loss}}, c.capacity};
    server.transfers[0].repairing_until = server.now + 60s;
    server.transfers[0].sample.last_loss = server.now;
    server.warm_up();
    server.run(10min);
    EXPECT_EQ(server.transfers[0].changes, 0) << c.mbits;
  }
}

TEST(StepAsidePolicy, SlowUplinkKeepsItsQueueManagement) {
  Server server{{{.managed = 2, .unaided = 2}, {.managed = 40, .unaided = 75}}, 40};
  server.run(5s);
  ASSERT_EQ(server.count_aside(), 2);
  EXPECT_FALSE(server.transfers[0].policy.overrules(IpMode::kSaturated));
  EXPECT_TRUE(server.transfers[1].policy.overrules(IpMode::kSaturated));
}

TEST(StepAsidePolicy, SlowHostReturnsOnlyOnce) {
  Server server{{{.managed = 40, .unaided = 90}}, 40};
  server.run(1h);
  EXPECT_EQ(server.transfers[0].changes, 3);
  server.transfers[0].managed = server.transfers[0].unaided = 10;
  server.run(70s);
  EXPECT_EQ(server.count_aside(), 0);
}

TEST(StepAsidePolicy, UnrelatedSaturationIsForgottenBesideFastPath) {
  Server server{{{.managed = 900, .unaided = 900}, {.managed = 20, .unaided = 20}}};
  server.warm_up();
  server.capacity = 1;
  server.run(2s);
  ASSERT_EQ(server.count_aside(), 2);
  server.capacity = 300;
  server.run(70s);
  EXPECT_FALSE(server.transfers[1].policy.is_aside());
}

TEST(StepAsidePolicy, EndOfTransferDoesNotHinderTheNext) {
  Server server{{{.managed = 400, .unaided = 500}}, 1e6};
  Transfer& transfer = server.transfers[0];
  for (int i = 0; i < 5; ++i) {
    transfer.loss = 0;
    server.run(5s);
    ASSERT_TRUE(transfer.policy.is_aside());
    transfer.loss = 0.001;  // of its own queue
    server.run(3s);
    server.now = server.now + 3s;
  }
}

// Whatever the rates and the loss are, a steady transfer switches ever more rarely.
TEST(StepAsidePolicy, SteadyTrafficNeverFlaps) {
  Rng rng = Rng::from_seed(1);
  const auto draw = [&](double low, double high) {
    return low * std::pow(high / low, rng.uniform());
  };
  for (int run = 0; run < 60; ++run) {
    Server server{{}, draw(20, 2000)};
    for (auto peers = 1 + rng.below(4); peers > 0; --peers) {
      server.transfers.push_back({.managed = draw(5, 500),
                                  .unaided = draw(5, 500),
                                  .loss = rng.chance(0.5) ? draw(1e-4, 0.02) : 0});
    }
    server.run(30min);
    for (const Transfer& transfer : server.transfers) EXPECT_LE(transfer.changes, 12) << run;
  }
}

TEST(StepAsidePolicy, PrecautionReturnsOnlyAfterLoadHasGone) {
  Server server{eight({.managed = 40, .unaided = 75})};
  server.run(2s);
  EXPECT_EQ(server.count_aside(), 8);
  server.run(10min);
  for (const Transfer& transfer : server.transfers) EXPECT_EQ(transfer.changes, 1);
  server.transfers.resize(1);
  server.run(70s);
  EXPECT_EQ(server.count_aside(), 0);
}

TEST(StepAsidePolicy, LossBringsRepairBackOnlyIfTrafficStaysSlow) {
  Server server{{{.managed = 400, .unaided = 500}}, 1e6};
  Transfer& transfer = server.transfers[0];
  server.run(5s);
  transfer.loss = 0.01;
  for (int i = 0; i < 10; ++i) {
    transfer.unaided = 1;  // as in BBR's ProbeRTT
    server.run(400ms);
    transfer.unaided = 500;
    server.run(10s);
  }
  EXPECT_EQ(transfer.changes, 1);
  transfer.unaided = 50;
  server.run(800ms);
  EXPECT_FALSE(transfer.policy.is_aside());
  server.run(10min);
  EXPECT_EQ(transfer.changes, 2);
}

TEST(ControlLoad, OnePauseIsNotSaturation) {
  ControlLoad load;
  Instant now = Instant{} + 1h;
  load.set_busy_time(now, 0s);
  load.set_busy_time(now = now + 30s, 30s);
  for (int i = 0; i < 20; ++i) {
    EXPECT_FALSE(load.is_saturated(now));
    load.set_busy_time(now = now + 100ms, 30s + i * 10ms);
  }
}

}  // namespace
}  // namespace ginnel::node

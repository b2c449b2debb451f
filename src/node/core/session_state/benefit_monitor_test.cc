// The rule for bulk traffic and the joint slowdown, as StepAsidePolicy applies them.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "base/rng.h"
#include "node/core/session_state/step_aside_policy.h"

namespace ginnel::node {
namespace {

// Rates are in Mbit/s.
struct BulkTransfer {
  double managed = 10;
  double unaided = 10;
  double loss = 0;  // random
  Nanoseconds base_rtt = 100ms;
  Nanoseconds queue{0};
  bool has_backlog = true;
  bool is_policed = false;
  double streams = 0;  // on the same path

  StepAsidePolicy policy{};
  StepAsidePolicy::Sample sample{};
  int changes = 0;
  Nanoseconds time_aside{0}, time_slowed{0};
};

// Managed transfers ignore the drops of the policer that they share.
struct BulkSender {
  static constexpr Nanoseconds kInterval = 200ms;

  void run(Nanoseconds time) {
    for (const Instant end = now + time; now < end;) {
      double policed = 0;
      for (const BulkTransfer& transfer : transfers)
        policed += transfer.is_policed * rate(transfer);
      const double drops = policed > policer ? 1 - policer / policed : 0;
      now = now + kInterval;
      for (BulkTransfer& transfer : transfers) send(transfer, transfer.is_policed ? drops : 0);
      for (BulkTransfer& transfer : transfers) update(transfer);
    }
  }
  double rate(const BulkTransfer& transfer) const {
    if (transfer.policy.is_aside()) return transfer.unaided;
    const auto limit = transfer.policy.rate_limit();
    return limit ? limit->rate / 125'000 : transfer.managed;
  }
  void send(BulkTransfer& transfer, double drops) {
    const double loss = std::max(transfer.loss, drops);
    const double bytes = rate(transfer) * 125'000 * to_seconds(kInterval);
    const auto packets = static_cast<std::uint64_t>(bytes / 1400);
    std::uint64_t lost = 0;
    for (std::uint64_t i = 0; i < packets; ++i) lost += rng.chance(loss);
    if (lost > 0) transfer.sample.last_loss = transfer.sample.loss_reported_at = now;
    const auto delivered = static_cast<std::uint64_t>(bytes * (1 - loss));
    transfer.sample.bulk.ip_bytes += delivered;
    node_bytes += delivered;
    transfer.sample.bulk.all_bytes +=
        static_cast<std::uint64_t>(bytes + transfer.streams * 125'000 * to_seconds(kInterval));
    if (transfer.policy.is_aside()) return void(transfer.time_aside += kInterval);
    transfer.sample.bulk.path.packets_sent += packets;
    transfer.sample.bulk.path.packets_lost += lost;
    if (transfer.policy.rate_limit()) transfer.time_slowed += kInterval;
  }
  void update(BulkTransfer& transfer) {
    StepAsidePolicy::Sample& sample = transfer.sample;
    sample.total_bytes = sample.bulk.ip_bytes;
    sample.rtt = sample.bulk.path.smoothed_rtt = transfer.base_rtt + transfer.queue;
    sample.is_managed = !transfer.policy.is_aside();
    sample.bulk.path.base_rtt = transfer.base_rtt;
    sample.bulk.session = static_cast<std::uint64_t>(&transfer - transfers.data());
    sample.bulk.node_ip_bytes = node_bytes;
    sample.bulk.has_backlog = sample.is_managed && transfer.has_backlog;
    transfer.changes +=
        transfer.policy.update(now, sample, load, slowdown) != StepAsidePolicy::Change::kNone;
  }

  std::vector<BulkTransfer> transfers;
  double policer = 5;
  ControlLoad load{};
  JointSlowdown slowdown{};
  std::uint64_t node_bytes = 0;
  Instant now = Instant{} + 1h;
  Rng rng{Rng::Key{}};
};

bool steps_aside(const BulkTransfer& transfer) {
  BulkSender sender{{transfer}};
  sender.run(3s);
  EXPECT_FALSE(sender.transfers[0].policy.is_aside()) << "a short transfer must keep its repair";
  sender.run(17s);
  return sender.transfers[0].policy.is_aside();
}

// At 3% loss, plain TCP gets 0.8 Mbit/s at an RTT of 100 ms, and 8 Mbit/s at 10 ms.
TEST(BenefitMonitor, BulkTrafficStaysManagedOnlyWhereRepairPays) {
  EXPECT_FALSE(steps_aside({.loss = 0.03}));
  EXPECT_TRUE(steps_aside({.loss = 0.03, .base_rtt = 10ms}));
  EXPECT_FALSE(steps_aside({.queue = 50ms}));
  EXPECT_TRUE(steps_aside({.queue = 300ms}));
  EXPECT_FALSE(steps_aside({.queue = 300ms, .has_backlog = false}));
}

TEST(BenefitMonitor, RareLossDoesNotGiveUpShortQueue) {
  EXPECT_FALSE(steps_aside({.loss = 0.001, .base_rtt = 20ms}));
  EXPECT_TRUE(steps_aside({.loss = 0.001, .base_rtt = 20ms, .queue = 60ms}));
}

TEST(BenefitMonitor, RepairReturnsIfPlainTcpIsMuchSlower) {
  for (const double unaided : {6.5, 0.01}) {
    BulkSender sender{{{.unaided = unaided, .loss = 0.03, .base_rtt = 10ms}}};
    sender.run(20min);
    EXPECT_GT(sender.transfers[0].time_aside, 0s);
    EXPECT_LT(sender.transfers[0].time_aside, 12s) << unaided;
  }
}

TEST(BenefitMonitor, KeepingUpWithDipIsNotEnough) {
  BulkSender sender{{{.unaided = 0.8, .loss = 0.03}}};
  BulkTransfer& transfer = sender.transfers[0];
  sender.run(20s);
  transfer.managed = 0.5;
  sender.run(6s);
  transfer.managed = 10;
  sender.run(1min);
  EXPECT_GT(transfer.time_aside, 0s);
  EXPECT_LT(transfer.time_aside, 4s);
}

TEST(BenefitMonitor, EarlierRateIsNoMeasureOnceTheLinkIsFull) {
  BulkSender sender{{{.unaided = 4}}};
  BulkTransfer& transfer = sender.transfers[0];
  sender.run(20s);
  transfer.managed = 1;
  transfer.queue = 300ms;
  sender.run(30s);
  EXPECT_TRUE(transfer.policy.is_aside());
  EXPECT_EQ(transfer.changes, 1);
}

TEST(BenefitMonitor, TransferEndsAlthoughOthersTakeItsPlace) {
  BulkSender sender{{{.queue = 300ms}, {}}};
  sender.run(20s);
  ASSERT_TRUE(sender.transfers[0].policy.is_path_limited());
  sender.transfers[0].managed = sender.transfers[0].unaided = 0;
  sender.transfers[1].managed = 20;
  sender.run(7s);
  EXPECT_FALSE(sender.transfers[0].policy.is_aside());
  EXPECT_FALSE(sender.transfers[0].policy.is_path_limited());
}

TEST(BenefitMonitor, TransferThatEndsBesideCallIsNoFailure) {
  BulkSender sender{{{.queue = 300ms}}};
  BulkTransfer& transfer = sender.transfers[0];
  for (int i = 0; i < 5; ++i) {
    transfer.managed = transfer.unaided = 10;
    transfer.has_backlog = true;
    sender.run(20s);
    ASSERT_TRUE(transfer.policy.is_aside());
    transfer.managed = transfer.unaided = 1;
    transfer.has_backlog = false;
    sender.run(10s);
    ASSERT_FALSE(transfer.policy.is_aside());
  }
}

TEST(BenefitMonitor, RouteChangeEndsSteppingAside) {
  BulkSender sender{{{.queue = 300ms}}};
  sender.run(20s);
  EXPECT_EQ(sender.transfers[0].policy.on_route_change(), StepAsidePolicy::Change::kResume);
  EXPECT_FALSE(sender.transfers[0].policy.is_aside());
}

const BulkTransfer kPoliced{.managed = 1.75, .unaided = 1.25, .is_policed = true};
const BulkTransfer kLossy{.unaided = 0.8, .loss = 0.03};

TEST(JointSlowdown, SessionsThatFloodPolicerStepAside) {
  BulkSender sender{std::vector(4, kPoliced)};
  sender.run(10min);
  for (const BulkTransfer& transfer : sender.transfers) EXPECT_GT(transfer.time_aside, 9min);
}

TEST(JointSlowdown, RandomLossStaysRepairedAtLittleCost) {
  BulkSender sender{std::vector(4, kLossy)};
  sender.run(10min);
  for (const BulkTransfer& transfer : sender.transfers) {
    EXPECT_EQ(transfer.changes, 0);
    EXPECT_GT(transfer.time_slowed, 0s);
    EXPECT_LT(transfer.time_slowed, 40s);
  }
}

TEST(JointSlowdown, SessionWithLossOfItsOwnStaysRepaired) {
  BulkSender sender{std::vector(4, kPoliced)};
  sender.transfers.push_back(kLossy);
  sender.run(20s);
  EXPECT_TRUE(sender.transfers.front().policy.is_aside());
  EXPECT_EQ(sender.transfers.back().changes, 0);
}

TEST(JointSlowdown, LimitLeavesRoomForOtherTraffic) {
  BulkSender sender{{kLossy, kLossy, {.managed = 0.2, .loss = 0.2, .base_rtt = 500ms}}};
  sender.transfers[1].streams = 30;
  while (!sender.transfers[0].policy.rate_limit() && sender.now < Instant{} + 2h)
    sender.run(BulkSender::kInterval);
  sender.run(BulkSender::kInterval);
  EXPECT_NEAR(sender.rate(sender.transfers[0]), 2.5, 0.1);
  EXPECT_NEAR(sender.rate(sender.transfers[1]), 10, 0.1);
  EXPECT_DOUBLE_EQ(sender.rate(sender.transfers[2]), 0.128);
}

TEST(JointSlowdown, LoneSessionNeverSlowsDown) {
  BulkSender sender{{kLossy, {}, {.loss = 0.03, .has_backlog = false}}};
  sender.run(10min);
  for (const BulkTransfer& transfer : sender.transfers) EXPECT_EQ(transfer.time_slowed, 0s);
}

TEST(JointSlowdown, ForgedCongestionDoesNotHastenSlowdowns) {
  BulkSender sender{{kLossy, kLossy}};
  sender.transfers[1].managed = 100;
  for (int i = 0; i < 3000; ++i) {
    // The second peer reports loss except in slowdowns, and starts afresh after each verdict.
    BulkTransfer& hostile = sender.transfers[1];
    if (hostile.policy.is_aside()) hostile.policy = {};
    hostile.loss = hostile.policy.rate_limit() ? 0 : 0.03;
    sender.run(BulkSender::kInterval);
  }
  EXPECT_LT(sender.transfers[0].time_slowed, 40s);
  EXPECT_EQ(sender.transfers[0].changes, 0);
}

// Returns the part of two minutes in which the first transfer holds back path trials.
double time_without_trials(BulkSender sender) {
  sender.run(5s);
  int held = 0, samples = 0;
  for (const Instant end = sender.now + 2min; sender.now < end; ++samples) {
    sender.run(BulkSender::kInterval);
    held += sender.transfers[0].policy.may_share_bottleneck();
  }
  return static_cast<double>(held) / samples;
}

TEST(BenefitMonitor, SharedBottleneckHoldsBackTrialsForAMinute) {
  const BulkTransfer policed{.managed = 4, .unaided = 2.5, .is_policed = true};
  const BulkTransfer lossy{.unaided = 0.8, .loss = 0.03};
  EXPECT_NEAR(time_without_trials({{policed, policed}}), 0.6, 0.1);
  EXPECT_LT(time_without_trials({{lossy, lossy}}), 0.3);
  EXPECT_EQ(time_without_trials({.transfers = {policed}, .policer = 3}), 0);
  EXPECT_EQ(time_without_trials({{{}, lossy, lossy}}), 0);
}

JointSlowdown pool(std::vector<JointSlowdown::Share> shares) {
  JointSlowdown slowdown;
  for (JointSlowdown::Share& share : shares) slowdown.add(share, std::exchange(share.losses, {}));
  return slowdown;
}

TEST(JointSlowdown, OneSessionCannotOutweighTheOthers) {
  const JointSlowdown::Share random{.losses = {.packets = 200, .lost = 6, .expected = 6}};
  const JointSlowdown::Share spared{.losses = {.packets = 1e6, .lost = 0, .expected = 1e5}};
  EXPECT_FALSE(pool({random, spared}).has_loss_vanished());
  const JointSlowdown::Share relieved{.losses = {.packets = 200, .lost = 0, .expected = 6}};
  const JointSlowdown::Share flooded{.losses = {.packets = 1e6, .lost = 1e5, .expected = 1e5}};
  EXPECT_TRUE(pool({relieved, relieved, relieved, relieved, flooded}).has_loss_vanished());
}

TEST(JointSlowdown, BurstyLossNeedsMoreEvidence) {
  const JointSlowdown::Losses none{.packets = 200, .lost = 0, .expected = 5};
  EXPECT_TRUE(pool({{1, none}, {1, none}}).has_loss_vanished());
  EXPECT_FALSE(pool({{5, none}, {5, none}}).has_loss_vanished());
}

// Whatever the paths are, a session switches ever more rarely, and the node keeps most of its
// goodput.
TEST(BenefitMonitor, SteadyTrafficNeitherFlapsNorCollapses) {
  Rng rng = Rng::from_seed(1);
  const auto draw = [&](double low, double high) {
    return low * std::pow(high / low, rng.uniform());
  };
  for (int run = 0; run < 60; ++run) {
    BulkSender sender;
    for (auto peers = 1 + rng.below(4); peers > 0; --peers) {
      const double managed = draw(0.5, 10);
      sender.transfers.push_back({.managed = managed,
                                  .unaided = managed * draw(0.05, 1.5),
                                  .loss = rng.chance(0.7) ? draw(1e-3, 0.1) : 0,
                                  .base_rtt = rng.between(5ms, 200ms),
                                  .queue = rng.between(0ms, 200ms)});
    }
    sender.run(20min);
    double sent = 0, managed = 0;
    for (const BulkTransfer& transfer : sender.transfers) {
      EXPECT_LE(transfer.changes, 12) << run;
      sent += static_cast<double>(transfer.sample.bulk.ip_bytes);
      managed += transfer.managed * 125'000 * to_seconds(20min);
    }
    EXPECT_GT(sent, managed / 2) << run;
  }
}

}  // namespace
}  // namespace ginnel::node

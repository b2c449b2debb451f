#include "node/session_state/bypass_policy.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/rng.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kStep = 200ms;

// A transfer over a path with a high RTT. Rates are in Mbit/s.
struct Transfer {
  double managed = 0;
  double unaided = 0;
  bool is_lossy = false;

  BypassPolicy policy{};
  BypassPolicy::Sample sample{};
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
        total += transfer.policy.total_rate(now);
      }
      busy += std::chrono::duration_cast<Nanoseconds>(kStep * std::min(managed / capacity, 1.));
      load.set_busy_time(now, busy);
      load.set_total_rate(now, total);
    }
  }
  void advance(Transfer& transfer) {
    const bool is_aside = transfer.policy.is_aside();
    const double noise = 0.9 + 0.002 * static_cast<double>(rng.below(100));
    const double mbits = noise * (is_aside ? transfer.unaided : transfer.managed);
    BypassPolicy::Sample& sample = transfer.sample;
    sample.ip_bytes += static_cast<std::uint64_t>(mbits * 125 * static_cast<double>(kStep / 1ms));
    sample.total_bytes = sample.ip_bytes;
    sample.rtt = 50ms;
    sample.is_managed = !is_aside;
    sample.is_repairing = !is_aside && transfer.is_lossy;
    if (transfer.is_lossy) sample.last_loss = sample.loss_reported_at = now;
    transfer.changes += transfer.policy.update(now, sample, load) != BypassPolicy::Change::kNone;
    if (is_aside) transfer.time_aside += kStep;
  }
  std::ptrdiff_t count_aside() const {
    return std::ranges::count_if(transfers, [](const Transfer& t) { return t.policy.is_aside(); });
  }

  std::vector<Transfer> transfers;
  double capacity = 300;
  ControlLoad load{};
  Instant now = Instant{} + 1h;
  Nanoseconds busy{0};
  Rng rng{Rng::Key{}};
};

std::vector<Transfer> eight(const Transfer& transfer) { return std::vector<Transfer>(8, transfer); }

TEST(BypassPolicy, TrafficThatIgnoresLossLeavesSaturatedThreadForGood) {
  Server server{eight({.managed = 40, .unaided = 100, .is_lossy = true})};
  server.run(4s);
  EXPECT_EQ(server.count_aside(), 8);
  server.run(1h);
  for (const Transfer& transfer : server.transfers) EXPECT_EQ(transfer.changes, 1);
}

TEST(BypassPolicy, TrafficThatNeedsRepairIsTriedAloneAndRarely) {
  Server server{eight({.managed = 55, .unaided = 12, .is_lossy = true})};
  for (Nanoseconds time{0}; time < 1h; time += kStep) {
    server.run(kStep);
    ASSERT_LE(server.count_aside(), 1);
  }
  for (const Transfer& transfer : server.transfers) {
    EXPECT_GT(transfer.time_aside, 0s);
    EXPECT_LT(transfer.time_aside, 5s);
  }
}

TEST(BypassPolicy, EachPathOfMixedTrafficFindsItsBetterMode) {
  Server server{eight({.managed = 40, .unaided = 100, .is_lossy = true}), 100};
  for (std::size_t i = 0; i < 8; i += 2) server.transfers[i].unaided = 12;
  server.run(10min);
  for (const Transfer& transfer : server.transfers)
    EXPECT_EQ(transfer.time_aside > 9min, transfer.unaided > transfer.managed);
}

TEST(BypassPolicy, NoTrialWithoutSaturationOrForFastOrSlowTransfer) {
  for (const auto& [mbits, capacity] : {std::pair{100., 300.}, {400., 400.}, {2., 2.}}) {
    Server server{{{.managed = mbits, .unaided = 1}}, 1e6};
    server.transfers[0].is_lossy = true;
    server.run(5s);
    server.capacity = capacity;
    server.run(10min);
    EXPECT_EQ(server.transfers[0].changes, 0) << mbits;
  }
}

TEST(BypassPolicy, PrecautionReturnsOnlyAfterLoadHasGone) {
  Server server{eight({.managed = 40, .unaided = 75})};
  server.run(2s);
  EXPECT_EQ(server.count_aside(), 8);
  server.run(10min);
  for (const Transfer& transfer : server.transfers) EXPECT_EQ(transfer.changes, 1);
  server.transfers.resize(1);
  server.run(70s);
  EXPECT_EQ(server.count_aside(), 0);
}

TEST(BypassPolicy, LossBringsRepairBackOnlyIfTrafficStaysSlow) {
  Server server{{{.managed = 400, .unaided = 500}}, 1e6};
  Transfer& transfer = server.transfers[0];
  server.run(5s);
  transfer.is_lossy = true;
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

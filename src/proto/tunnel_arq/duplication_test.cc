#include "proto/tunnel_arq/duplication.h"

#include <gtest/gtest.h>

#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/redundancy_budget.h"

namespace ginnel::tunnel_arq {
namespace {

constexpr Instant kLater = Instant{} + 1h;
constexpr congestion::PathStats kBurstyPath{.rate = 1e6,
                                            .min_rtt = 100ms,
                                            .smoothed_rtt = 102ms,
                                            .loss = 0.02,
                                            .random_loss = 0.02,
                                            .loss_burst_length = 3};

std::vector<std::int64_t> send_times_ms(DuplicateSchedule copies) {
  std::vector<std::int64_t> out;
  for (Nanoseconds at{}; !copies.empty();)
    out.push_back((at += kTunables.duplication.gaps[copies.next_gap_index()]) / 1ms);
  return out;
}

TEST(DuplicateSchedule, FollowsCopyGaps) {
  EXPECT_EQ(send_times_ms(DuplicateSchedule(kTunables.duplication.spaced_copies)),
            (std::vector<std::int64_t>{5, 13, 30}));
  EXPECT_EQ(send_times_ms(DuplicateSchedule(kTunables.duplication.dense_copies)),
            (std::vector<std::int64_t>{5, 10, 15, 20, 25, 30, 60}));
}

TEST(DuplicationPolicy, DenseOnlyForBurstyLossOnUncongestedPath) {
  const auto with = [](auto change) {
    congestion::PathStats path = kBurstyPath;
    change(path);
    return DuplicationPolicy().copies(kLater, path);
  };
  EXPECT_EQ(with([](auto&) {}), kTunables.duplication.dense_copies);
  EXPECT_EQ(with([](auto& path) { path.loss_burst_length = 1.05; }), 2);
  EXPECT_EQ(with([](auto& path) { path.loss = path.random_loss = 0.001; }), 0);
  EXPECT_EQ(with([](auto& path) { path.loss = path.random_loss = 0.2; }),
            kTunables.duplication.spaced_copies);
  EXPECT_EQ(with([](auto& path) { path.loss_burst_length = 16; }),
            kTunables.duplication.spaced_copies);
  EXPECT_EQ(with([](auto& path) { path.saturated_at = kLater; }),
            kTunables.duplication.spaced_copies);
}

TEST(DuplicationPolicy, SendsCopyIntoFullQueueOnlyAtExpenseOfOwnTransfer) {
  congestion::PathStats path = kBurstyPath;
  path.random_loss = 0;
  EXPECT_EQ(DuplicationPolicy().copies(kLater, path), 0);
  path.saturated_at = kLater;
  EXPECT_EQ(DuplicationPolicy().copies(kLater, path), 1);
}

TEST(DuplicationPolicy, StaysOffOnlyIfItsCopiesBuildTheQueue) {
  for (const bool is_own_queue : {true, false}) {
    congestion::PathStats path{.rate = 3e4, .min_rtt = 80ms, .loss = 0.02, .random_loss = 0.02};
    DuplicationPolicy policy;
    int steps_with_copies = 0;
    bool has_copies = true;
    for (int step = 0; step < 1200; ++step) {  // two minutes
      path.smoothed_rtt = has_copies || !is_own_queue ? 300ms : 80ms;
      path.packets_sent += 10;
      has_copies = policy.copies(kLater + 100ms * step, path) > 0;
      steps_with_copies += has_copies;
    }
    EXPECT_NEAR(steps_with_copies, is_own_queue ? 0 : 1200, is_own_queue ? 20 : 200);
  }
}

TEST(DuplicationPolicy, RepeatedCongestionExtendsCooldown) {
  congestion::PathStats queued = kBurstyPath;
  queued.smoothed_rtt = 140ms;
  DuplicationPolicy policy;
  for (const Instant now : {kLater, kLater + 3s}) {
    EXPECT_EQ(policy.copies(now, kBurstyPath), kTunables.duplication.dense_copies);
    EXPECT_EQ(policy.copies(now, queued), 2);
    EXPECT_EQ(policy.copies(now + 1s, kBurstyPath), 2);
  }
  EXPECT_EQ(policy.copies(kLater + 10s, kBurstyPath), 2);
  EXPECT_EQ(policy.copies(kLater + 20s, kBurstyPath), kTunables.duplication.dense_copies);
}

TEST(RedundancyBudget, LowRatioOrBalanceDisablesDenseCopies) {
  RedundancyBudget metered, standard;
  metered.set_ratio(0.1);
  metered.set_copies(kTunables.duplication.dense_copies);
  EXPECT_EQ(metered.copies(), kTunables.duplication.spaced_copies);
  standard.set_copies(kTunables.duplication.dense_copies);
  EXPECT_EQ(standard.copies(), kTunables.duplication.dense_copies);
  standard.spend(60'000);
  EXPECT_EQ(standard.copies(), kTunables.duplication.spaced_copies);
}

}  // namespace
}  // namespace ginnel::tunnel_arq

#include "proto/path/monitor.h"

#include <gtest/gtest.h>

#include <vector>

#include "proto/path/mtu_search.h"

namespace ginnel::path {
namespace {

class PathMonitorTest : public ::testing::Test {
 protected:
  // Sends a probe, acknowledges it after 40 ms if `acked`, and advances one second.
  void probe(bool acked, std::size_t mtu_bytes = 0) {
    const auto sequence = send(mtu_bytes);
    if (acked) {
      EXPECT_TRUE(monitor_.on_response(now_ + 40ms, sequence));
    }
    now_ = now_ + 1s;
  }
  std::uint32_t send(std::size_t padded_bytes) {
    monitor_.on_probe_sent(now_, ++sequence_, padded_bytes);
    return sequence_;
  }
  PathMonitor monitor_;
  std::uint32_t sequence_ = 0;
  Instant now_{1'000'000'000};
};

TEST_F(PathMonitorTest, LossRequiresMinimumSamples) {
  for (int i = 0; i < 7; ++i) probe(true);
  EXPECT_EQ(monitor_.loss(now_), std::nullopt);
  probe(true);
  EXPECT_EQ(monitor_.loss(now_), 0.0);
}

TEST_F(PathMonitorTest, DeclaresLossAfterOneSecond) {
  for (int i = 0; i < 15; ++i) probe(true);
  probe(false);
  probe(true);
  EXPECT_DOUBLE_EQ(*monitor_.loss(now_), 1.0 / 17);
}

TEST_F(PathMonitorTest, LossCoversLast64Probes) {
  for (int i = 0; i < 64; ++i) probe(false);
  for (int i = 0; i < 64; ++i) probe(true);
  EXPECT_EQ(monitor_.loss(now_), 0.0);
}

TEST_F(PathMonitorTest, LossExpiresOnIdlePath) {
  for (int i = 0; i < 16; ++i) probe(i % 2 == 1);
  EXPECT_EQ(monitor_.loss(now_ + 60s), 0.5);
  probe(false);  // still outstanding when probing resumes
  now_ = now_ + PathMonitor::kLossWindow;
  EXPECT_EQ(monitor_.loss(now_), std::nullopt);
  probe(true);
  EXPECT_EQ(monitor_.loss(now_), 0.0);
}

TEST_F(PathMonitorTest, LossExpiresBetweenInfrequentProbes) {
  for (int i = 0; i < 16; ++i) probe(false);
  for (int i = 0; i < 5; ++i, now_ = now_ + 24s) probe(true);
  EXPECT_EQ(monitor_.loss(now_), 0.0);
}

TEST_F(PathMonitorTest, LateResponseStillCountsAsLost) {
  for (int i = 0; i < 7; ++i) probe(true);
  const auto late = send(0);
  now_ = now_ + 1s;
  probe(true);
  EXPECT_TRUE(monitor_.on_response(now_ + 900ms, late));
  EXPECT_DOUBLE_EQ(*monitor_.loss(now_), 1.0 / 9);
}

// An inflated RTT would delay failure detection.
TEST_F(PathMonitorTest, StallDoesNotInflateRtt) {
  for (int i = 0; i < 8; ++i) probe(true);
  std::vector<std::uint32_t> delayed;
  for (int i = 0; i < 8; ++i) {
    delayed.push_back(send(0));
    now_ = now_ + 1s;
  }
  for (const std::uint32_t sequence : delayed) {
    EXPECT_TRUE(monitor_.on_response(now_, sequence));
  }
  EXPECT_LT(*monitor_.rtt(), 1s);
}

TEST_F(PathMonitorTest, SubtractsAckDelay) {
  const auto first = send(0);
  EXPECT_EQ(monitor_.on_response(now_ + 70ms, first, {}, 50ms)->rtt, 20ms);
  const auto second = send(0);
  EXPECT_EQ(monitor_.on_response(now_ + 70ms, second, {}, 1h)->rtt,
            0ms);  // bogus delay
}

TEST_F(PathMonitorTest, ExcludesMtuProbesFromLoss) {
  for (int i = 0; i < 8; ++i) probe(true);
  for (int i = 0; i < 20; ++i) probe(false, 1500);
  EXPECT_EQ(monitor_.loss(now_), 0.0);
}

TEST_F(PathMonitorTest, CountsBurstOfProbesAsLost) {
  for (int i = 0; i < 8; ++i) probe(true);
  for (int i = 0; i < 16; ++i) (void)send(0);
  now_ = now_ + 2s;
  (void)send(0);
  EXPECT_DOUBLE_EQ(*monitor_.loss(now_), 16.0 / 24);
}

TEST_F(PathMonitorTest, ResetLossExcludesEarlierProbes) {
  for (int i = 0; i < 12; ++i) probe(false);
  (void)send(0);
  monitor_.reset_loss();
  now_ = now_ + 1s;
  EXPECT_EQ(monitor_.loss(now_), std::nullopt);
  for (int i = 0; i < 8; ++i) probe(true);
  EXPECT_EQ(monitor_.loss(now_), 0.0);
}

TEST_F(PathMonitorTest, PathThatPassesOnlySmallProbesIsNotAlive) {
  for (int i = 0; i < 30; ++i) {
    probe(false, kMtuMinBytes);
    probe(true);
  }
  EXPECT_EQ(monitor_.health(now_), Health::kDoubtful);
  probe(true, kMtuMinBytes);
  EXPECT_EQ(monitor_.health(now_), Health::kAlive);
}

}  // namespace
}  // namespace ginnel::path

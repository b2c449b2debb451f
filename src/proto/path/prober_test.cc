#include "proto/path/prober.h"

#include <gtest/gtest.h>

#include <vector>

namespace ginnel::path {
namespace {

constexpr std::uint64_t kTransaction = 7;

class ProberTest : public ::testing::Test {
 protected:
  // Sends a probe, acknowledges it after 40 ms if `acked`, and advances one second.
  void probe(bool acked, std::size_t mtu_bytes = 0) {
    const auto sequence = prober_.on_probe_sent(now_, mtu_bytes);
    if (acked) {
      EXPECT_TRUE(prober_.handle_response(now_ + 40ms, kTransaction, sequence));
    }
    now_ = now_ + 1s;
  }
  Prober prober_{kTransaction};
  Instant now_{1'000'000'000};
};

TEST_F(ProberTest, LossRequiresMinimumSamples) {
  for (int i = 0; i < 7; ++i) probe(true);
  EXPECT_EQ(prober_.loss(now_), std::nullopt);
  probe(true);
  EXPECT_EQ(prober_.loss(now_), 0.0);
}

TEST_F(ProberTest, DeclaresLossAfterOneSecond) {
  for (int i = 0; i < 15; ++i) probe(true);
  probe(false);
  probe(true);
  EXPECT_DOUBLE_EQ(*prober_.loss(now_), 1.0 / 17);
}

TEST_F(ProberTest, LossCoversLast64Probes) {
  for (int i = 0; i < 64; ++i) probe(false);
  for (int i = 0; i < 64; ++i) probe(true);
  EXPECT_EQ(prober_.loss(now_), 0.0);
}

TEST_F(ProberTest, LossExpiresOnIdlePath) {
  for (int i = 0; i < 16; ++i) probe(i % 2 == 1);
  EXPECT_EQ(prober_.loss(now_ + 60s), 0.5);
  probe(false);  // still outstanding when probing resumes
  now_ = now_ + LossWindow::kLifetime;
  EXPECT_EQ(prober_.loss(now_), std::nullopt);
  probe(true);
  EXPECT_EQ(prober_.loss(now_), 0.0);
}

TEST_F(ProberTest, LossExpiresBetweenInfrequentProbes) {
  for (int i = 0; i < 16; ++i) probe(false);
  for (int i = 0; i < 5; ++i, now_ = now_ + 24s) probe(true);
  EXPECT_EQ(prober_.loss(now_), 0.0);
}

TEST_F(ProberTest, LateResponseStillCountsAsLost) {
  for (int i = 0; i < 7; ++i) probe(true);
  const auto late = prober_.on_probe_sent(now_, 0);
  now_ = now_ + 1s;
  probe(true);
  EXPECT_TRUE(prober_.handle_response(now_ + 900ms, kTransaction, late));
  EXPECT_DOUBLE_EQ(*prober_.loss(now_), 1.0 / 9);
}

// An inflated RTT would delay failure detection.
TEST_F(ProberTest, StallDoesNotInflateRtt) {
  for (int i = 0; i < 8; ++i) probe(true);
  std::vector<std::uint32_t> delayed;
  for (int i = 0; i < 8; ++i) {
    delayed.push_back(prober_.on_probe_sent(now_, 0));
    now_ = now_ + 1s;
  }
  for (const std::uint32_t sequence : delayed) {
    EXPECT_TRUE(prober_.handle_response(now_, kTransaction, sequence));
  }
  EXPECT_LT(*prober_.rtt(), 1s);
}

TEST_F(ProberTest, SubtractsAckDelay) {
  const auto first = prober_.on_probe_sent(now_, 0);
  EXPECT_EQ(prober_.handle_response(now_ + 70ms, kTransaction, first, 50ms)->rtt, 20ms);
  const auto second = prober_.on_probe_sent(now_, 0);
  EXPECT_EQ(prober_.handle_response(now_ + 70ms, kTransaction, second, 1h)->rtt,
            0ms);  // bogus delay
}

TEST_F(ProberTest, ExcludesMtuProbesFromLoss) {
  for (int i = 0; i < 8; ++i) probe(true);
  for (int i = 0; i < 20; ++i) probe(false, 1500);
  EXPECT_EQ(prober_.loss(now_), 0.0);
}

TEST_F(ProberTest, CountsEvictedProbesAsLost) {
  for (int i = 0; i < 8; ++i) probe(true);
  for (int i = 0; i < 16; ++i) (void)prober_.on_probe_sent(now_, 0);
  now_ = now_ + 2s;
  (void)prober_.on_probe_sent(now_, 0);
  EXPECT_DOUBLE_EQ(*prober_.loss(now_), 16.0 / 24);
}

TEST_F(ProberTest, ResetLossExcludesEarlierProbes) {
  for (int i = 0; i < 12; ++i) probe(false);
  (void)prober_.on_probe_sent(now_, 0);
  prober_.reset_loss();
  now_ = now_ + 1s;
  EXPECT_EQ(prober_.loss(now_), std::nullopt);
  for (int i = 0; i < 8; ++i) probe(true);
  EXPECT_EQ(prober_.loss(now_), 0.0);
}

}  // namespace
}  // namespace ginnel::path

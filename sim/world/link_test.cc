#include "sim/world/link.h"

#include <gtest/gtest.h>

#include <set>

namespace ginnel::sim {
namespace {

constexpr std::size_t kPackets = 20'000;

Link make(const LinkConfig& config) { return Link(config, Rng::from_seed(7)); }

// Outcome ratios over kPackets packets sent 1 ms apart.
struct Tally {
  double lost = 0;
  double duplicated = 0;
  double corrupted = 0;
  double reordered = 0;
  double longest_loss = 0;  // consecutive packets
};

Tally tally(Link& link) {
  Tally out;
  Instant latest{};
  double loss_streak = 0;
  for (std::size_t i = 0; i < kPackets; ++i) {
    const Transit transit = link.enter(Instant{} + 1ms * static_cast<int>(i), 100);
    loss_streak = transit.count == 0 ? loss_streak + 1 : 0;
    out.longest_loss = std::max(out.longest_loss, loss_streak);
    if (transit.count == 0) ++out.lost;
    if (transit.count == 2) ++out.duplicated;
    if (transit.count == 0) continue;
    if (transit.copies[0].corrupted) ++out.corrupted;
    if (transit.copies[0].at < latest) ++out.reordered;
    latest = std::max(latest, transit.copies[0].at);
  }
  for (double* each : {&out.lost, &out.duplicated, &out.corrupted, &out.reordered})
    *each /= kPackets;
  return out;
}

TEST(Link, AppliesDelay) {
  Link link = make({.delay = 25ms});
  const Transit transit = link.enter(Instant{} + 1s, 100);
  ASSERT_EQ(transit.count, 1U);
  EXPECT_EQ(transit.copies[0].at, Instant{} + 1025ms);
}

TEST(Link, DropsAtConfiguredRate) {
  Link link = make({.loss = 0.1});
  EXPECT_NEAR(tally(link).lost, 0.1, 0.01);
}

TEST(Link, DuplicatesAtConfiguredRate) {
  Link link = make({.duplicate = 0.2});
  EXPECT_NEAR(tally(link).duplicated, 0.2, 0.015);
}

TEST(Link, CorruptsAtConfiguredRate) {
  Link link = make({.corrupt = 0.05});
  EXPECT_NEAR(tally(link).corrupted, 0.05, 0.01);
}

TEST(Link, BurstModelClustersLosses) {
  // Gilbert-Elliott: the share of the bad state is enter / (enter + leave) = 1/11.
  Link bursts = make({.burst = {.enter = 0.01, .leave = 0.1, .loss = 1}});
  Link uniform = make({.loss = 1.0 / 11});
  const Tally in_bursts = tally(bursts);
  EXPECT_NEAR(in_bursts.lost, 1.0 / 11, 0.02);
  EXPECT_GE(in_bursts.longest_loss, 25);
  EXPECT_LE(tally(uniform).longest_loss, 10);
}

TEST(Link, JitterPreservesOrder) {
  Link link = make({.delay = 10ms, .jitter = 20ms});
  const Tally result = tally(link);
  EXPECT_EQ(result.reordered, 0);
  std::set<std::int64_t> delays;
  for (int i = 0; i < 100; ++i) {
    const Instant in = Instant{} + 100s + 1s * i;
    const Nanoseconds delay = link.enter(in, 100).copies[0].at - in;
    EXPECT_GE(delay, 10ms);
    EXPECT_LE(delay, 30ms);
    delays.insert(delay.count());
  }
  EXPECT_GT(delays.size(), 90U);
}

TEST(Link, ReordersAtConfiguredRate) {
  // A reordered packet is delayed by 1.5 packet intervals, so the next packet overtakes it unless
  // that one is delayed too.
  Link link = make({.reorder = 0.1, .reorder_delay = 1500us});
  EXPECT_NEAR(tally(link).reordered, 0.1 * 0.9, 0.01);
}

TEST(Link, AppliesSerializationDelay) {
  Link link = make({.rate_bits = 8'000'000});  // 1 byte per microsecond
  EXPECT_EQ(link.enter(Instant{}, 1000).copies[0].at, Instant{} + 1ms);
  EXPECT_EQ(link.enter(Instant{}, 500).copies[0].at, Instant{} + 1500us);
  EXPECT_EQ(link.enter(Instant{} + 10ms, 1000).copies[0].at, Instant{} + 11ms);
}

TEST(Link, DropsOnQueueOverflow) {
  Link link = make({.rate_bits = 8'000'000, .queue_bytes = 3000});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(link.enter(Instant{}, 1000).count, 1U);
  const Transit fourth = link.enter(Instant{}, 1000);
  EXPECT_EQ(fourth.count, 0U);
  EXPECT_EQ(fourth.reason, DropReason::kQueueFull);
  EXPECT_EQ(link.enter(Instant{} + 1ms, 1000).count, 1U);
}

TEST(Link, DropsPacketsAboveMtu) {
  Link link = make({.mtu_bytes = 1400});
  EXPECT_EQ(link.enter(Instant{}, 1400).count, 1U);
  EXPECT_EQ(link.enter(Instant{}, 1401).reason, DropReason::kTooBig);
}

TEST(Link, StaysDownUntilImpairmentExpires) {
  Link link = make({});
  link.impair(Instant{}, {.until = Instant{} + 1s, .down = true});
  EXPECT_EQ(link.enter(Instant{} + 999ms, 100).reason, DropReason::kLinkDown);
  EXPECT_EQ(link.enter(Instant{} + 999ms, 100).count, 0U);
  EXPECT_EQ(link.enter(Instant{} + 1s, 100).count, 1U);
}

TEST(Link, ClogBuffersPacketsUntilExpiry) {
  Link link = make({.delay = 10ms});
  link.impair(Instant{}, {.until = Instant{} + 1s, .clogged = true});
  EXPECT_EQ(link.enter(Instant{} + 100ms, 100).copies[0].at, Instant{} + 1010ms);
  EXPECT_EQ(link.enter(Instant{} + 900ms, 100).copies[0].at, Instant{} + 1010ms);
  EXPECT_EQ(link.enter(Instant{} + 1001ms, 100).copies[0].at, Instant{} + 1011ms);
}

TEST(Link, OverlappingImpairmentsExpireIndependently) {
  Link link = make({.mtu_bytes = 1500});
  link.impair(Instant{}, {.until = Instant{} + 2s, .mtu_bytes = 1300});
  link.impair(Instant{}, {.until = Instant{} + 1s, .mtu_bytes = 1280});
  EXPECT_EQ(link.mtu_bytes(Instant{} + 500ms), 1280U);
  EXPECT_EQ(link.mtu_bytes(Instant{} + 1s), 1300U);
  EXPECT_EQ(link.mtu_bytes(Instant{} + 2s), 1500U);
}

TEST(Link, HealClearsImpairments) {
  Link link = make({});
  link.impair(Instant{}, {.until = kForever, .down = true});
  EXPECT_TRUE(link.is_down(Instant{} + 1h));
  link.heal();
  EXPECT_FALSE(link.is_down(Instant{} + 1h));
}

}  // namespace
}  // namespace ginnel::sim

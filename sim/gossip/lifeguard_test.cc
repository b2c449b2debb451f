#include "sim/gossip/lifeguard.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace ginnel::sim {
namespace {

LifeguardOptions small_cluster(LifeguardPart part) {
  return {.members = 48,
          .part = part,
          .concurrent = 8,
          .anomaly_duration = 16384ms,
          .anomaly_interval = 64ms,
          .duration = 90s};
}

// Lifeguard paper section V-C, scaled down. ginnel-sim-gossip runs it at full size.
TEST(Lifeguard, ReducesFalsePositivesUnderBothRuleSets) {
  const IntervalResult swim = run_interval(small_cluster(LifeguardPart::kNone));
  EXPECT_GE(swim.false_positives, 1000u);
  const std::pair<LifeguardRules, std::uint64_t> expected[] = {{LifeguardRules::kMemberlist, 20},
                                                               {LifeguardRules::kPaper, 50}};
  for (const auto& [rules, factor] : expected) {
    LifeguardOptions options = small_cluster(LifeguardPart::kAll);
    options.rules = rules;
    const IntervalResult all = run_interval(options);
    EXPECT_LE(all.false_positives * factor, swim.false_positives);
    EXPECT_LE(all.false_positives_at_healthy, all.false_positives);
  }
}

// Lifeguard paper section V-B.
TEST(Lifeguard, MedianDetectionTimeIsWithinTenPercentOfSwim) {
  const auto median = [](LifeguardPart part) {
    LifeguardOptions options = small_cluster(part);
    options.anomaly_duration = 60s;
    options.duration = 40s;
    ThresholdResult r = run_threshold(options);
    EXPECT_EQ(r.missed, 0u);
    std::ranges::sort(r.first_detection);
    return r.first_detection[r.first_detection.size() / 2];
  };
  EXPECT_LE(median(LifeguardPart::kAll) * 10, median(LifeguardPart::kNone) * 11);
}

TEST(Lifeguard, DetectsAllFailures) {
  LifeguardOptions options = small_cluster(LifeguardPart::kAll);
  options.anomaly_duration = 60s;
  const ThresholdResult all = run_threshold(options);
  EXPECT_EQ(all.missed, 0u);
  ASSERT_EQ(all.first_detection.size(), 8u);
  ASSERT_EQ(all.full_dissemination.size(), 8u);
  for (const Nanoseconds first : all.first_detection) EXPECT_LE(first, 20s);
  for (const Nanoseconds each : all.full_dissemination) EXPECT_LE(each, 25s);
}

TEST(Lifeguard, IsDeterministic) {
  LifeguardOptions options = small_cluster(LifeguardPart::kBuddy);
  options.duration = 30s;
  const IntervalResult a = run_interval(options), b = run_interval(options);
  EXPECT_EQ(a.false_positives, b.false_positives);
  EXPECT_EQ(a.suspicions, b.suspicions);
  EXPECT_EQ(a.traffic.datagram_bytes, b.traffic.datagram_bytes);
  options.seed = 2;
  EXPECT_NE(run_interval(options).traffic.datagram_bytes, a.traffic.datagram_bytes);
}

TEST(Lifeguard, RaisesNoSuspicionsWithoutAnomalies) {
  LifeguardOptions options = small_cluster(LifeguardPart::kNone);
  options.concurrent = 0;
  options.duration = 30s;
  EXPECT_EQ(run_interval(options).suspicions, 0u);
}

}  // namespace
}  // namespace ginnel::sim

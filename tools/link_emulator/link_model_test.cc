#include "tools/link_emulator/link_model.h"

#include <gtest/gtest.h>

#include <vector>

namespace ginnel::emulator {
namespace {

constexpr std::size_t kBytes = 1250;  // 10 000 bits: 0.1 ms at 100 Mbit/s

LinkModel make(std::string_view spec, std::uint64_t seed = 1) {
  Settings settings;
  EXPECT_TRUE(settings.set(spec)) << spec;
  return {settings, Rng::from_seed(seed)};
}

struct RunResult {
  std::vector<Verdict> verdicts;
  Counts counts;
};

RunResult run_packets(LinkModel model, int count, Nanoseconds interval) {
  RunResult out;
  for (int i = 0; i < count; ++i)
    out.verdicts.push_back(model.submit({i * interval.count()}, kBytes));
  out.counts = model.take_counts();
  return out;
}

double ratio(std::uint64_t count, std::uint64_t total) {
  return static_cast<double>(count) / static_cast<double>(total);
}

TEST(LinkModel, AddsPropagationAndSerializationDelay) {
  auto link = make("delay=50 rate=100");
  const Verdict verdict = link.submit({7}, kBytes);
  EXPECT_EQ(verdict.copies, 1);
  EXPECT_EQ(verdict.at - Instant{7}, 50ms + 100us);
}

TEST(LinkModel, QueuesBurstUntilFull) {
  auto link = make("rate=100 queue=5");
  for (int i = 0; i <= 50; ++i) {  // 50 packets wait 5 ms
    EXPECT_EQ(link.submit({}, kBytes).at.ns, (i + 1) * 100'000) << i;
  }
  EXPECT_EQ(link.submit({}, kBytes).copies, 0);
  EXPECT_EQ(link.submit({100'000}, kBytes).copies, 1);  // one has left
  const Counts counts = link.take_counts();
  EXPECT_EQ(counts.queue_full, 1U);
  EXPECT_EQ(counts.queue_delay.max(), 5ms);
}

TEST(LinkModel, LimitsQueueByBytes) {
  auto link = make("rate=100 queue_kb=5");  // four packets
  int accepted = 0;
  for (int i = 0; i < 10; ++i) accepted += link.submit({}, kBytes).copies;
  EXPECT_EQ(accepted, 4);
}

TEST(LinkModel, DropsHalfAtTwiceTheRate) {
  const RunResult over = run_packets(make("rate=100 queue=50"), 100'000, 50us);
  EXPECT_NEAR(ratio(over.counts.delivered, over.counts.offered), 0.5, 0.01);
}

TEST(LinkModel, DropsAtConfiguredRate) {
  for (const int percent : {1, 5, 10}) {
    const RunResult lossy = run_packets(make("loss=" + std::to_string(percent)), 200'000, 1us);
    EXPECT_NEAR(ratio(lossy.counts.lost, lossy.counts.offered), percent / 100.0, 0.002);
  }
}

// Gilbert-Elliott: the loss ratio is enter / (enter + leave), and the mean burst length is 1 /
// leave.
TEST(LinkModel, BurstLossMatchesGilbertElliott) {
  const RunResult lossy = run_packets(make("burst=0.5:20"), 400'000, 1us);
  int bursts = 0;
  for (std::size_t i = 1; i < lossy.verdicts.size(); ++i) {
    if (lossy.verdicts[i].copies == 0 && lossy.verdicts[i - 1].copies > 0) ++bursts;
  }
  EXPECT_NEAR(ratio(lossy.counts.lost, lossy.counts.offered), 0.5 / 20.5, 0.003);
  EXPECT_NEAR(static_cast<double>(lossy.counts.lost) / bursts, 5, 0.4);
}

TEST(LinkModel, InterpolatesLoadDependentLoss) {
  const auto loss_with = [](double megabits) {
    const Nanoseconds interval{static_cast<std::int64_t>(kBytes * 8 / megabits * 1000)};
    const RunResult result = run_packets(make("loss_at=10:0,40:1.4,100:10"), 100'000, interval);
    return ratio(result.counts.lost, result.counts.offered);
  };
  EXPECT_LT(loss_with(9), 0.0001);
  EXPECT_NEAR(loss_with(40), 0.014, 0.003);
  EXPECT_NEAR(loss_with(70), 0.057, 0.005);
  EXPECT_NEAR(loss_with(200), 0.1, 0.005);
}

TEST(LinkModel, PolicerLimitsRateWithoutDelay) {
  const RunResult fast = run_packets(make("police=20:30"), 100'000, 100us);  // 100 Mbit/s, 10 s
  EXPECT_NEAR(ratio(fast.counts.delivered, fast.counts.offered), 0.2, 0.002);
  EXPECT_EQ(fast.counts.policed + fast.counts.delivered, fast.counts.offered);
  EXPECT_EQ(fast.counts.queue_delay.max(), 0ms);
  const RunResult slow = run_packets(make("police=20:30"), 10'000, 505us);
  EXPECT_EQ(slow.counts.policed, 0U);
}

TEST(LinkModel, OnlyReorderSettingChangesOrder) {
  const RunResult jitter = run_packets(make("delay=10 jitter=5"), 10'000, 100us);
  Nanoseconds min_delay = 1s;
  for (std::size_t i = 1; i < jitter.verdicts.size(); ++i) {
    EXPECT_GE(jitter.verdicts[i].at, jitter.verdicts[i - 1].at);
    const Nanoseconds delay =
        jitter.verdicts[i].at - Instant{static_cast<std::int64_t>(i) * 100'000};
    min_delay = std::min(min_delay, delay);
    ASSERT_GE(delay, 10ms);
    ASSERT_LE(delay, 15ms);
  }
  EXPECT_LT(min_delay, 14ms);

  const RunResult mixed = run_packets(make("delay=10 reorder=5:3"), 10'000, 100us);
  std::uint64_t late = 0;
  for (std::size_t i = 0; i < mixed.verdicts.size(); ++i) {
    if (mixed.verdicts[i].at - Instant{static_cast<std::int64_t>(i) * 100'000} == 13ms) ++late;
  }
  EXPECT_EQ(late, mixed.counts.reordered);
  EXPECT_NEAR(ratio(late, 10'000), 0.05, 0.01);
}

TEST(LinkModel, DuplicatesAtConfiguredRate) {
  const RunResult result = run_packets(make("duplicate=2"), 100'000, 1us);
  std::uint64_t copies = 0;
  for (const Verdict& verdict : result.verdicts)
    copies += static_cast<std::uint64_t>(verdict.copies);
  EXPECT_EQ(copies, result.counts.offered + result.counts.duplicated);
  EXPECT_NEAR(ratio(result.counts.duplicated, result.counts.offered), 0.02, 0.002);
}

std::vector<int> copies_of(const RunResult& result) {
  std::vector<int> out;
  for (const Verdict& verdict : result.verdicts) out.push_back(verdict.copies);
  return out;
}

TEST(LinkModel, LossPatternDependsOnlyOnSeed) {
  const char* const spec = "loss=3 burst=0.5:20 duplicate=1";
  const auto first = copies_of(run_packets(make(spec, 7), 10'000, 1us));
  EXPECT_EQ(first, copies_of(run_packets(make(spec, 7), 10'000, 10ms)));
  EXPECT_NE(first, copies_of(run_packets(make(spec, 8), 10'000, 1us)));
}

TEST(LinkModel, NewSettingsAffectOnlyLaterPackets) {
  auto link = make("delay=100");
  const Verdict before = link.submit({}, kBytes);
  Settings dead = link.settings();
  ASSERT_TRUE(dead.set("loss=100"));
  link.set_settings(dead);
  EXPECT_EQ(link.submit({1}, kBytes).copies, 0);
  EXPECT_EQ(before.at, Instant{} + 100ms);
}

TEST(LinkHistogram, BoundsQuantileError) {
  Histogram histogram;
  for (int i = 1; i <= 10'000; ++i) histogram.add(i * 1us);
  for (const double q : {0.01, 0.5, 0.99, 1.0}) {
    const auto exact = static_cast<double>(10'000'000) * q;
    const auto found = static_cast<double>(histogram.quantile(q).count());
    EXPECT_GE(found, exact);
    EXPECT_LE(found, exact * 1.126);
  }
  EXPECT_EQ(histogram.max(), 10ms);
  EXPECT_EQ(Histogram{}.quantile(0.5), 0ns);
}

TEST(LinkModelTrace, ReplaysOpportunitiesAndDelaysInALoop) {
  LinkModel link({.queue_bytes = 4000, .trace = sim::LinkTrace::parse("5\n5\n20\n", "1\n2\n")},
                 Rng::from_seed(1));
  const Instant start = Instant{} + 1h;
  const auto arrival_ms = [&](Nanoseconds at, std::size_t bytes) {
    const Verdict verdict = link.submit(start + at, bytes);
    return verdict.copies > 0 ? (verdict.at - start) / 1ms : -1;
  };
  for (int i = 0; i < 3; ++i) EXPECT_EQ(arrival_ms(0ms, 1000), 6);
  EXPECT_EQ(arrival_ms(0ms, 1500), 21);
  EXPECT_EQ(arrival_ms(0ms, 100), -1);
  EXPECT_EQ(arrival_ms(46ms, 100), 61) << "unused opportunities expire";
}

TEST(LinkModelTrace, RejectsMalformedTracesAndGeneratesFromSeed) {
  for (const char* text : {"", "0\n", "2\n1\n", "-1\n", "1 2\n"})
    EXPECT_FALSE(sim::LinkTrace::parse(text)) << text;
  Settings settings;
  EXPECT_FALSE(settings.set("trace=/nonexistent"));
  ASSERT_TRUE(settings.set("varying=3"));
  EXPECT_EQ(settings.trace->mean_rate(), sim::LinkTrace::generate(3)->mean_rate());
  EXPECT_NE(settings.trace->mean_rate(), sim::LinkTrace::generate(6)->mean_rate());
}

}  // namespace
}  // namespace ginnel::emulator

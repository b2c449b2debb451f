// The model beside what it promises, in virtual time: each figure follows from the settings.
#include "tools/link_emulator/direction.h"

#include <gtest/gtest.h>

#include <vector>

namespace ginnel::emulator {
namespace {

constexpr std::size_t kBytes = 1250;  // 10 000 bits: 0.1 ms at 100 Mbit/s

Direction make(std::string_view words, std::uint64_t seed = 1) {
  Settings settings;
  EXPECT_TRUE(settings.set(words)) << words;
  return {settings, Rng::from_seed(seed)};
}

struct Passage {
  std::vector<Fate> fates;
  Counts counts;
};

// `count` packets, one each `pace`.
Passage pass(Direction direction, int count, Nanoseconds pace) {
  Passage out;
  for (int i = 0; i < count; ++i) out.fates.push_back(direction.offer({i * pace.count()}, kBytes));
  out.counts = direction.take_counts();
  return out;
}

double part(std::uint64_t some, std::uint64_t all) {
  return static_cast<double>(some) / static_cast<double>(all);
}

TEST(LinkDirection, AnIdleLinkTakesDelayAndTheTimeOfThePacketItself) {
  auto link = make("delay=50 rate=100");
  const Fate fate = link.offer({7}, kBytes);
  EXPECT_EQ(fate.copies, 1);
  EXPECT_EQ(fate.at - Instant{7}, 50ms + 100us);
}

TEST(LinkDirection, ABurstLeavesAtTheRateUntilTheQueueIsFull) {
  auto link = make("rate=100 queue=5");
  for (int i = 0; i <= 50; ++i) {  // 50 packets wait 5 ms
    EXPECT_EQ(link.offer({}, kBytes).at.ns, (i + 1) * 100'000) << i;
  }
  EXPECT_EQ(link.offer({}, kBytes).copies, 0);
  EXPECT_EQ(link.offer({100'000}, kBytes).copies, 1);  // one has left
  const Counts counts = link.take_counts();
  EXPECT_EQ(counts.queue_full, 1U);
  EXPECT_EQ(counts.queued.most(), 5ms);
}

TEST(LinkDirection, AQueueMayBeLimitedByBytes) {
  auto link = make("rate=100 queue_kb=5");  // four packets
  int taken = 0;
  for (int i = 0; i < 10; ++i) taken += link.offer({}, kBytes).copies;
  EXPECT_EQ(taken, 4);
}

TEST(LinkDirection, TwiceTheRateLosesHalfInTheQueue) {
  const Passage over = pass(make("rate=100 queue=50"), 100'000, 50us);
  EXPECT_NEAR(part(over.counts.delivered, over.counts.offered), 0.5, 0.01);
}

TEST(LinkDirection, RandomLossIsWhatWasAskedFor) {
  for (const int percent : {1, 5, 10}) {
    const Passage lossy = pass(make("loss=" + std::to_string(percent)), 200'000, 1us);
    EXPECT_NEAR(part(lossy.counts.lost, lossy.counts.offered), percent / 100.0, 0.002);
  }
}

// Gilbert and Elliott: the link is bad for becomes_bad / (becomes_bad + becomes_good) of all
// packets, and each time for 1 / becomes_good of them.
TEST(LinkDirection, BurstsHaveTheirLengthAndTheirPart) {
  const Passage lossy = pass(make("burst=0.5:20"), 400'000, 1us);
  int bursts = 0;
  for (std::size_t i = 1; i < lossy.fates.size(); ++i) {
    if (lossy.fates[i].copies == 0 && lossy.fates[i - 1].copies > 0) ++bursts;
  }
  EXPECT_NEAR(part(lossy.counts.lost, lossy.counts.offered), 0.5 / 20.5, 0.003);
  EXPECT_NEAR(static_cast<double>(lossy.counts.lost) / bursts, 5, 0.4);
}

TEST(LinkDirection, LossGrowsWithTheLoad) {
  const auto loss_with = [](double megabits) {
    const Nanoseconds pace{static_cast<std::int64_t>(kBytes * 8 / megabits * 1000)};
    const Passage passage = pass(make("loss_at=10:0,40:1.4,100:10"), 100'000, pace);
    return part(passage.counts.lost, passage.counts.offered);
  };
  EXPECT_LT(loss_with(9), 0.0001);
  EXPECT_NEAR(loss_with(40), 0.014, 0.003);
  EXPECT_NEAR(loss_with(70), 0.057, 0.005);
  EXPECT_NEAR(loss_with(200), 0.1, 0.005);
}

TEST(LinkDirection, APolicerPassesItsRateAndDelaysNothing) {
  const Passage fast = pass(make("police=20:30"), 100'000, 100us);  // 100 Mbit/s, 10 s
  EXPECT_NEAR(part(fast.counts.delivered, fast.counts.offered), 0.2, 0.002);
  EXPECT_EQ(fast.counts.policed + fast.counts.delivered, fast.counts.offered);
  EXPECT_EQ(fast.counts.queued.most(), 0ms);
  const Passage slow = pass(make("police=20:30"), 10'000, 505us);
  EXPECT_EQ(slow.counts.policed, 0U);
}

TEST(LinkDirection, JitterKeepsTheOrderAndReorderingDoesNot) {
  const Passage jitter = pass(make("delay=10 jitter=5"), 10'000, 100us);
  Nanoseconds least = 1s;
  for (std::size_t i = 1; i < jitter.fates.size(); ++i) {
    EXPECT_GE(jitter.fates[i].at, jitter.fates[i - 1].at);
    const Nanoseconds took = jitter.fates[i].at - Instant{static_cast<std::int64_t>(i) * 100'000};
    least = std::min(least, took);
    ASSERT_GE(took, 10ms);
    ASSERT_LE(took, 15ms);
  }
  EXPECT_LT(least, 14ms);

  const Passage mixed = pass(make("delay=10 reorder=5:3"), 10'000, 100us);
  std::uint64_t late = 0;
  for (std::size_t i = 0; i < mixed.fates.size(); ++i) {
    if (mixed.fates[i].at - Instant{static_cast<std::int64_t>(i) * 100'000} == 13ms) ++late;
  }
  EXPECT_EQ(late, mixed.counts.reordered);
  EXPECT_NEAR(part(late, 10'000), 0.05, 0.01);
}

TEST(LinkDirection, SomePacketsComeTwice) {
  const Passage twice = pass(make("duplicate=2"), 100'000, 1us);
  std::uint64_t copies = 0;
  for (const Fate& fate : twice.fates) copies += static_cast<std::uint64_t>(fate.copies);
  EXPECT_EQ(copies, twice.counts.offered + twice.counts.duplicated);
  EXPECT_NEAR(part(twice.counts.duplicated, twice.counts.offered), 0.02, 0.002);
}

std::vector<int> copies_of(const Passage& passage) {
  std::vector<int> out;
  for (const Fate& fate : passage.fates) out.push_back(fate.copies);
  return out;
}

TEST(LinkDirection, TheSeedSaysWhichPacketsAreLostHoweverFastTheyCome) {
  const char* const words = "loss=3 burst=0.5:20 duplicate=1";
  const auto first = copies_of(pass(make(words, 7), 10'000, 1us));
  EXPECT_EQ(first, copies_of(pass(make(words, 7), 10'000, 10ms)));
  EXPECT_NE(first, copies_of(pass(make(words, 8), 10'000, 1us)));
}

TEST(LinkDirection, AChangeHoldsForWhatComesAfterIt) {
  auto link = make("delay=100");
  const Fate before = link.offer({}, kBytes);
  Settings dead = link.settings();
  ASSERT_TRUE(dead.set("loss=100"));
  link.change(dead);
  EXPECT_EQ(link.offer({1}, kBytes).copies, 0);
  EXPECT_EQ(before.at, Instant{} + 100ms);
}

TEST(LinkSpread, PercentilesAreAtMostAnEighthTooHigh) {
  Spread spread;
  for (int i = 1; i <= 10'000; ++i) spread.add(i * 1us);
  for (const double part_ : {0.01, 0.5, 0.99, 1.0}) {
    const auto exact = static_cast<double>(10'000'000) * part_;
    const auto found = static_cast<double>(spread.below(part_).count());
    EXPECT_GE(found, exact);
    EXPECT_LE(found, exact * 1.126);
  }
  EXPECT_EQ(spread.most(), 10ms);
  EXPECT_EQ(Spread{}.below(0.5), 0ns);
}

}  // namespace
}  // namespace ginnel::emulator

#include "proto/path/mtu_search.h"

#include <gtest/gtest.h>

#include <deque>

#include "base/rng.h"

namespace ginnel::path {
namespace {

constexpr std::size_t kInterface = 1500;

// A path that carries packets of up to `carries` bytes, asked until the search ends.
class Path {
 public:
  explicit Path(std::size_t bytes) : carries(bytes) {}

  void run() {
    while (search.next()) {
      now = std::max(now, *search.next());
      const auto size = search.take_due(now, 10ms);
      if (size) ++probes;
      if (size && *size <= carries) search.note_answered(now, *size);
    }
  }

  std::size_t carries;
  Instant now{1'000'000'000};
  MtuSearch search{kInterface};
  int probes = 0;
};

TEST(MtuSearch, FindsTheLargestSizeThatIsAnswered) {
  for (const auto& [carries, found] : {std::pair(1500, 1500), {1420, 1400}, {1300, 1280}}) {
    Path path(static_cast<std::size_t>(carries));
    path.search.start(path.now);
    path.run();
    EXPECT_EQ(path.search.confirmed(), static_cast<std::size_t>(found));
    EXPECT_TRUE(path.search.is_settled());
  }
}

TEST(MtuSearch, AnAnswerToASizeThatIsNeverAskedForSaysNothing) {
  Path path(1280);
  path.search.start(path.now);
  path.search.note_answered(path.now, 9000);
  EXPECT_EQ(path.search.confirmed(), kMtuAssumedBytes);
  path.run();
  EXPECT_EQ(path.search.confirmed(), kMtuAssumedBytes);
}

// IPv4 asks no more of a link than 576 (RFC 791).
TEST(MtuSearch, FindsPathsThatCarryLessThanIpv6Wants) {
  for (const auto& [carries, found] :
       {std::pair(1240, 1240), {1124, 1120}, {600, 576}, {576, 576}}) {
    Path path(static_cast<std::size_t>(carries));
    path.search.start(path.now);
    path.run();
    EXPECT_EQ(path.search.confirmed(), static_cast<std::size_t>(found));
    EXPECT_TRUE(path.search.is_settled());
    path.now = path.now + MtuSearch::kSearchEvery;
    path.search.note_used(path.now);
    path.run();
    EXPECT_EQ(path.search.confirmed(), static_cast<std::size_t>(found)) << "searched again";
  }
}

// Otherwise programs would send tiny packets for minutes after an outage.
TEST(MtuSearch, AnOutageSaysNothingOfSizes) {
  Path path(1500);
  path.search.start(path.now);
  path.run();
  path.carries = 0;
  path.now = path.now + MtuSearch::kCheckEvery;
  path.search.note_used(path.now);
  path.run();
  EXPECT_EQ(path.search.confirmed(), kMtuAssumedBytes);
}

// During the search no size is reported: larger packets are sent in parts.
TEST(MtuSearch, ASmallPathIsNotSettledBeforeItsSizeIsFound) {
  Path path(1124);
  path.search.start(path.now);
  while (path.search.next()) {
    EXPECT_FALSE(path.search.is_settled());
    path.now = *path.search.next();
    const auto size = path.search.take_due(path.now, 10ms);
    if (size && *size <= path.carries) path.search.note_answered(path.now, *size);
  }
  EXPECT_TRUE(path.search.is_settled());
}

TEST(MtuSearch, AssumesWhatNearlyAllPathsCarryUntilItIsSettled) {
  Path path(1500);
  path.search.start(path.now);
  EXPECT_EQ(path.search.confirmed(), kMtuAssumedBytes);
  EXPECT_FALSE(path.search.is_settled());
}

TEST(MtuSearch, APathThatShrinksIsFoundWhileItIsUsed) {
  Path path(1500);
  path.search.start(path.now);
  path.run();
  path.carries = 1420;
  path.search.note_used(path.now + MtuSearch::kCheckEvery - 1ns);
  EXPECT_FALSE(path.search.running());
  path.now = path.now + MtuSearch::kCheckEvery;
  const Instant checked = path.now;
  path.search.note_used(path.now);
  path.run();
  EXPECT_EQ(path.search.confirmed(), 1400u);
  EXPECT_LT(path.now - checked, 1s);
}

// One probe where nothing has changed, also on a path that never carried the interface's size.
TEST(MtuSearch, ACheckAsksForTheSizeThatWasFound) {
  Path path(1400);
  path.search.start(path.now);
  path.run();
  path.probes = 0;
  path.now = path.now + MtuSearch::kCheckEvery;
  path.search.note_used(path.now);
  path.run();
  EXPECT_EQ(path.probes, 1);
  EXPECT_EQ(path.search.confirmed(), 1400u);
}

TEST(MtuSearch, APathThatGrowsIsFoundToo) {
  Path path(1300);
  path.search.start(path.now);
  path.run();
  path.carries = 1500;
  path.now = path.now + MtuSearch::kSearchEvery;
  path.search.note_used(path.now);
  path.run();
  EXPECT_EQ(path.search.confirmed(), 1500u);
}

TEST(MtuSearch, AConfirmedSizeIsKeptThroughAFewLostProbes) {
  Path path(1500);
  path.search.start(path.now);
  path.run();
  path.now = path.now + MtuSearch::kSearchEvery;
  path.search.note_used(path.now);
  for (int lost = 0; lost < MtuSearch::kTriesOfConfirmed - 1; ++lost) {
    path.now = *path.search.next();
    EXPECT_EQ(path.search.take_due(path.now, 10ms), kInterface);
  }
  path.run();
  EXPECT_EQ(path.search.confirmed(), kInterface);
}

TEST(MtuSearch, ASizeIsInDoubtLongBeforeItIsGivenUp) {
  Path path(1500);
  path.search.start(path.now);
  path.run();
  path.search.note_used(path.now + MtuSearch::kCheckEvery);
  for (int tries = 0; tries <= MtuSearch::kTriesUntilDoubt; ++tries) {
    EXPECT_EQ(path.search.sure(), kInterface);
    (void)path.search.take_due(*path.search.next(), 10ms);
  }
  EXPECT_EQ(path.search.sure(), kMtuAssumedBytes);
  EXPECT_EQ(path.search.confirmed(), kInterface);
  path.run();
  EXPECT_EQ(path.search.sure(), kInterface);
}

// Of an hour on a path that is in use, for how many seconds less than its size is sure.
double seconds_of_doubt(Nanoseconds trip, double loss) {
  Rng rng = Rng::from_seed(1);
  MtuSearch search(kInterface);
  std::deque<std::pair<Instant, std::size_t>> answers;
  search.start({});
  double out = 0;
  for (Instant now; now < Instant{} + 1h; now = now + 25ms) {
    for (; !answers.empty() && answers.front().first <= now; answers.pop_front()) {
      search.note_answered(now, answers.front().second);
    }
    search.note_used(now);
    const auto size = search.take_due(now, trip);
    if (size && !rng.chance(loss) && !rng.chance(loss)) answers.emplace_back(now + trip, *size);
    if (search.sure() < kInterface) out += 0.025;
  }
  return out;
}

// In doubt, packets are cut in two, and the halves are not paced.
TEST(MtuSearch, ALinkThatLosesATenthSeldomPutsItsSizeInDoubt) {
  EXPECT_LT(seconds_of_doubt(200ms, 0.1), 3);
}

TEST(MtuSearch, ALongPathHasTimeToAnswer) { EXPECT_LT(seconds_of_doubt(600ms, 0), 1); }

TEST(MtuSearch, WhatTheKernelRefusesIsLoweredAtOnce) {
  Path path(1400);
  path.search.start(path.now);
  EXPECT_EQ(path.search.take_due(path.now, {}), kInterface);
  path.search.note_too_large(path.now, kInterface);
  path.run();
  EXPECT_EQ(path.search.confirmed(), 1400u);
  EXPECT_EQ(path.probes, 1);
}

TEST(MtuSearch, ManyRefusalsOfOneSizeAreOneStep) {
  Path path(1400);
  path.search.start(path.now);
  for (int i = 0; i < 50; ++i) path.search.note_too_large(path.now, kInterface);
  path.run();
  EXPECT_EQ(path.search.confirmed(), 1400u);
}

TEST(MtuSearch, AnInnerPacketFillsTheOuterOneAndNoMore) {
  EXPECT_EQ(inner_bytes(1500, 60), 1440u);
  EXPECT_EQ(inner_bytes(1400, 60), 1328u);  // 1340 would be padded to 1344
  EXPECT_EQ(inner_bytes(0, 60), inner_bytes(kMtuLeastBytes, 60));
}

}  // namespace
}  // namespace ginnel::path

#include "proto/repair/copies.h"

#include <gtest/gtest.h>

#include "proto/repair/extra_bytes.h"

namespace ginnel::repair {
namespace {

constexpr Instant kLater = Instant{} + 1h;
constexpr pace::Figures kBursts{
    .rate = 1e6, .shortest_trip = 100ms, .usual_trip = 102ms, .loss = 0.02, .burst = 3};

std::vector<std::int64_t> milliseconds_of(Copies copies) {
  std::vector<std::int64_t> out;
  for (Nanoseconds at{}; !copies.empty();)
    out.push_back((at += kCopyGaps[copies.plan_next()]) / 1ms);
  return out;
}

TEST(Copies, GoAtTheirTimes) {
  EXPECT_EQ(milliseconds_of(Copies(kCopiesSpaced)), (std::vector<std::int64_t>{5, 13, 30}));
  EXPECT_EQ(milliseconds_of(Copies(kCopiesDense)),
            (std::vector<std::int64_t>{5, 10, 15, 20, 25, 30, 60}));
}

TEST(CopyGauge, CopiesAreDenseOnlyForBurstsOnAPathWithRoom) {
  const auto with = [](auto change) {
    pace::Figures path = kBursts;
    change(path);
    return CopyGauge().copies(kLater, path);
  };
  EXPECT_EQ(with([](auto&) {}), kCopiesDense);
  EXPECT_EQ(with([](auto& path) { path.burst = 1.05; }), 2);
  EXPECT_EQ(with([](auto& path) { path.loss = 0.001; }), 0);
  EXPECT_EQ(with([](auto& path) { path.loss = 0.2; }), kCopiesSpaced);
  EXPECT_EQ(with([](auto& path) { path.burst = 16; }), kCopiesSpaced);
  EXPECT_EQ(with([](auto& path) { path.full_at = kLater; }), kCopiesSpaced);
}

TEST(CopyGauge, DenseCopiesThatMakeAQueueTwicePauseLonger) {
  pace::Figures queued = kBursts;
  queued.usual_trip = 140ms;
  CopyGauge gauge;
  for (const Instant now : {kLater, kLater + 3s}) {
    EXPECT_EQ(gauge.copies(now, kBursts), kCopiesDense);
    EXPECT_EQ(gauge.copies(now, queued), 2);
    EXPECT_EQ(gauge.copies(now + 1s, kBursts), 2);
  }
  EXPECT_EQ(gauge.copies(kLater + 10s, kBursts), 2);
  EXPECT_EQ(gauge.copies(kLater + 20s, kBursts), kCopiesDense);
}

TEST(ExtraBytes, ALowerShareOrLittleRoomAllowsNoDenseCopies) {
  ExtraBytes metered, usual;
  metered.set_share(0.1);
  metered.set_copies(kCopiesDense);
  EXPECT_EQ(metered.copies(), kCopiesSpaced);
  usual.set_copies(kCopiesDense);
  EXPECT_EQ(usual.copies(), kCopiesDense);
  usual.take(60'000);
  EXPECT_EQ(usual.copies(), kCopiesSpaced);
}

}  // namespace
}  // namespace ginnel::repair

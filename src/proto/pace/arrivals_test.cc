#include "proto/pace/arrivals.h"

#include <gtest/gtest.h>

namespace ginnel::pace {
namespace {

constexpr Instant kStart{};

Receipt receipt_of(Arrivals& arrivals, Instant now = kStart + 4ms) {
  std::array<std::byte, Receipt::kBytesMax> out{};
  const std::size_t size = arrivals.write_receipt(now, out);
  return *Receipt::parse(ConstBytes(out).first(size));
}

TEST(Arrivals, AnswerWithRunsOfNumbers) {
  Arrivals arrivals;
  for (const std::uint32_t number : {1u, 2u, 5u, 4u, 9u}) EXPECT_TRUE(arrivals.add(kStart, number));
  const Receipt receipt = receipt_of(arrivals);
  ASSERT_EQ(receipt.runs_used, 3);
  EXPECT_EQ(receipt.newest, 9u);
  EXPECT_EQ(receipt.runs[0].missing, 3u);
  EXPECT_EQ(receipt.runs[1].arrived, 2u);
  EXPECT_EQ(receipt.runs[1].missing, 1u);
  EXPECT_EQ(receipt.runs[2].arrived, 2u);
}

TEST(Arrivals, KnowWhatHasComeBefore) {
  Arrivals arrivals;
  for (const std::uint32_t number : {1u, 3u, 2u}) EXPECT_TRUE(arrivals.add(kStart, number));
  for (const std::uint32_t number : {1u, 2u, 3u}) EXPECT_FALSE(arrivals.add(kStart, number));
}

TEST(Arrivals, AnswerOnceAndALittleLater) {
  Arrivals arrivals;
  EXPECT_EQ(arrivals.next_receipt(), std::nullopt);
  arrivals.add(kStart, 1);
  arrivals.add(kStart + 1ms, 2);
  EXPECT_EQ(arrivals.next_receipt(), kStart + Arrivals::kHeldBack);
  EXPECT_EQ(receipt_of(arrivals).held, 3ms / Receipt::kHeldUnit);
  EXPECT_EQ(arrivals.next_receipt(), std::nullopt);
}

TEST(Arrivals, ALatePacketDoesNotMakeTheNewestOneYounger) {
  Arrivals arrivals;
  arrivals.add(kStart, 5);
  arrivals.add(kStart + 3ms, 4);
  EXPECT_EQ(receipt_of(arrivals).held, 4ms / Receipt::kHeldUnit);
}

TEST(Arrivals, CountOnWhereTheWireNumberEnds) {
  Arrivals arrivals;
  arrivals.add(kStart, 0x7fffffff);
  arrivals.add(kStart, 0xffffffff);
  arrivals.add(kStart, 1);
  EXPECT_EQ(receipt_of(arrivals).newest, 1u);
}

TEST(Arrivals, ForgetTheOldestRunsWhenThereAreTooMany) {
  Arrivals arrivals;
  for (std::uint32_t i = 1; i <= 100; ++i) arrivals.add(kStart, 2 * i);
  const Receipt receipt = receipt_of(arrivals);
  EXPECT_EQ(receipt.runs_used, Receipt::kRunsMax);
  EXPECT_EQ(receipt.newest, 200u);
}

TEST(Arrivals, LeaveOutRunsThatWereToldOftenUnlessTheyGrow) {
  Arrivals arrivals;
  for (const std::uint32_t number : {1u, 4u, 6u}) arrivals.add(kStart, number);
  std::size_t runs = 0;
  for (std::uint32_t number = 7; number < 30; ++number) {
    arrivals.add(kStart, number);
    runs = receipt_of(arrivals).runs_used;
  }
  EXPECT_EQ(runs, 1u);
  arrivals.add(kStart, 2);
  EXPECT_EQ(receipt_of(arrivals).runs_used, 3);
}

TEST(Arrivals, FollowAnEndThatCountsAnew) {
  Arrivals arrivals;
  arrivals.add(kStart, 5'000'000);
  (void)receipt_of(arrivals);
  EXPECT_TRUE(arrivals.add(kStart + 5ms, 7));
  EXPECT_EQ(receipt_of(arrivals, kStart + 9ms).newest, 7u);
}

}  // namespace
}  // namespace ginnel::pace

#include "node/repair/small_copies.h"

#include <gtest/gtest.h>

namespace ginnel::node {
namespace {

constexpr Instant at(Nanoseconds t) { return Instant{} + t; }

TEST(SmallCopies, GoAsOftenAsThePathNeeds) {
  SmallCopies copies;
  const ByteVector few(80, std::byte{1}), many(80, std::byte{2});
  copies.add(at(0ms), few, 0);
  EXPECT_FALSE(copies.next());
  copies.add(at(0ms), few, 1);
  copies.add(at(1ms), many, 2);
  EXPECT_EQ(copies.next(), at(5ms));
  EXPECT_EQ(copies.take(at(5ms)), few);
  EXPECT_EQ(copies.take(at(6ms)), many);
  EXPECT_EQ(copies.next(), at(14ms));
  EXPECT_EQ(copies.take(at(14ms)), many);
  EXPECT_FALSE(copies.next());
}

TEST(SmallCopies, AreNotMadeOfLargePacketsOrOfMany) {
  SmallCopies copies;
  copies.add(at(0ms), ByteVector(SmallCopies::kPacketBytesMax + 1), 3);
  EXPECT_FALSE(copies.next());
  for (int i = 0; i < 100; ++i) copies.add(at(0ms), ByteVector(10), 1);
  std::size_t count = 0;
  for (; copies.next(); ++count) (void)copies.take(at(5ms));
  EXPECT_EQ(count, SmallCopies::kPacketsMax);
}

}  // namespace
}  // namespace ginnel::node

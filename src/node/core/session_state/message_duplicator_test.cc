#include "node/core/session_state/message_duplicator.h"

#include <gtest/gtest.h>

#include "proto/recovery/tunables.h"

namespace ginnel::node {
namespace {

constexpr Instant at_offset(Nanoseconds t) { return Instant{} + t; }

TEST(MessageDuplicator, SendsRequestedCopies) {
  MessageDuplicator duplicator;
  const ByteVector few(80, std::byte{1}), many(80, std::byte{2});
  duplicator.add(at_offset(0ms), few, 0);
  EXPECT_FALSE(duplicator.next_timeout());
  duplicator.add(at_offset(0ms), few, 1);
  duplicator.add(at_offset(1ms), many, 2);
  EXPECT_EQ(duplicator.next_timeout(), at_offset(5ms));
  EXPECT_EQ(duplicator.take(at_offset(5ms)), few);
  EXPECT_EQ(duplicator.take(at_offset(6ms)), many);
  EXPECT_EQ(duplicator.next_timeout(), at_offset(14ms));
  EXPECT_EQ(duplicator.take(at_offset(14ms)), many);
  EXPECT_FALSE(duplicator.next_timeout());
}

TEST(MessageDuplicator, SkipsLargePacketsAndBursts) {
  MessageDuplicator duplicator;
  duplicator.add(at_offset(0ms), ByteVector(kTunables.duplication.message_bytes_max + 1), 3);
  EXPECT_FALSE(duplicator.next_timeout());
  for (int i = 0; i < 100; ++i) duplicator.add(at_offset(0ms), ByteVector(10), 1);
  std::size_t count = 0;
  for (; duplicator.next_timeout(); ++count) (void)duplicator.take(at_offset(5ms));
  EXPECT_EQ(count, MessageDuplicator::kPacketsMax);
}

}  // namespace
}  // namespace ginnel::node

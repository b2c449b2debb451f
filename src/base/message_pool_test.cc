#include "base/message_pool.h"

#include <gtest/gtest.h>

#include <thread>

#include "base/rng.h"
#include "base/testing/heap.h"

namespace ginnel {
namespace {

constexpr std::size_t kLargeBytes = 64 << 10;
constexpr std::size_t kSlackBytes = 32 << 10;

std::vector<std::shared_ptr<ByteVector>> take_many(MessagePool& pool, std::size_t count) {
  std::vector<std::shared_ptr<ByteVector>> out(count);
  for (auto& buffer : out) buffer = pool.share(pool.take(kLargeBytes));
  return out;
}

TEST(MessagePool, SecondWaveOfMessagesAllocatesNoBuffers) {
  const auto pool = std::make_shared<MessagePool>();
  const std::size_t before = testing::heap_bytes();
  take_many(*pool, 64);
  const std::size_t pooled = testing::heap_bytes();
  EXPECT_GE(pooled, before + 64 * kLargeBytes);
  const auto wave = take_many(*pool, 64);
  EXPECT_LE(testing::heap_bytes(), pooled + kSlackBytes);
}

TEST(MessagePool, BuffersAreEmptyAndFitTheirSize) {
  const auto pool = std::make_shared<MessagePool>();
  Rng rng = Rng::from_seed(1);
  for (int i = 0; i < 2000; ++i) {
    const auto size = static_cast<std::size_t>(rng.below(4 * kLargeBytes));
    const auto buffer = pool->share(pool->take(size));
    ASSERT_TRUE(buffer->empty());
    ASSERT_GE(buffer->capacity(), size);
    ASSERT_LE(buffer->capacity(), size + size / 8);
    buffer->resize(std::min<std::size_t>(size, 100));
  }
}

TEST(MessagePool, KeepsABoundedAmountAndNothingWhenIdle) {
  const auto pool = std::make_shared<MessagePool>();
  const std::size_t before = testing::heap_bytes();
  auto late = take_many(*pool, 10);
  take_many(*pool, 300);
  EXPECT_LE(testing::heap_bytes(), before + MessagePool::kPooledBytesMax + 11 * kLargeBytes);
  pool->trim(Instant{1});
  ASSERT_TRUE(pool->next_timeout());
  pool->trim(*pool->next_timeout());
  late.clear();
  EXPECT_FALSE(pool->next_timeout());
  EXPECT_LE(testing::heap_bytes(), before + kSlackBytes);
}

TEST(MessagePool, ThreadsNeverShareABufferAndMayOutliveThePool) {
  auto pool = std::make_shared<MessagePool>();
  const auto work = [&](std::byte mark) {
    const ByteVector message(MessagePool::kBufferBytesMin, mark);
    for (std::int64_t i = 1; i <= 2000; ++i) {
      const auto copy = pool->copy(message);
      pool->trim(Instant{i});
      ASSERT_TRUE(copy->front() == mark && copy->back() == mark);
    }
  };
  std::thread other(work, std::byte{1});
  work(std::byte{2});
  other.join();
  const auto survivor = pool->copy(ByteVector(kLargeBytes));
  pool.reset();
  EXPECT_EQ(survivor->size(), kLargeBytes);
}

}  // namespace
}  // namespace ginnel

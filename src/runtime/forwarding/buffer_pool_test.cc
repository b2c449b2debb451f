#include "runtime/forwarding/buffer_pool.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>

#include "base/rng.h"

namespace ginnel::forwarding {
namespace {

// Asks the kernel about the page that contains `address`.
bool is_resident(std::byte* address) {
  const auto page_bytes = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
  unsigned char state = 0;
  std::byte* const page = address - reinterpret_cast<std::uintptr_t>(address) % page_bytes;
  EXPECT_EQ(::mincore(page, 1, &state), 0);
  return (state & 1) != 0;
}

TEST(BufferPool, BuffersInUseKeepTheirContents) {
  constexpr std::size_t kPoolBuffers = 70;
  BufferPool pool(kPoolBuffers);
  Rng rng = Rng::from_seed(1);
  std::vector<std::pair<std::byte*, ByteVector>> held;
  for (unsigned step = 0; step < 5000; ++step) {
    const bool is_growing = step / 500 % 2 == 0;
    if (rng.below(10) == 0) pool.trim();
    if (pool.available() > 0 && rng.below(3) < (is_growing ? 2u : 1u)) {
      const ByteVector contents(BufferPool::kBufferBytes, static_cast<std::byte>(1 + step % 255));
      std::ranges::copy(contents, held.emplace_back(pool.acquire(), contents).first);
    } else if (!held.empty()) {
      std::swap(held[rng.below(held.size())], held.back());
      const auto& [buffer, contents] = held.back();
      ASSERT_EQ(as_string_view({buffer, contents.size()}), as_string_view(contents));
      pool.release(buffer);
      held.pop_back();
    }
    ASSERT_EQ(pool.available() + held.size(), kPoolBuffers);
  }
}

TEST(BufferPool, ReturnsTheMemoryOfUnusedBuffers) {
  BufferPool pool(64);
  std::vector<std::byte*> buffers;
  while (pool.available() > 0) *buffers.emplace_back(pool.acquire()) = std::byte{1};
  for (const std::byte* buffer : buffers) pool.release(buffer);
  EXPECT_TRUE(is_resident(buffers[32]));
  EXPECT_EQ(pool.acquire(), buffers[0]);
  pool.trim();
  EXPECT_TRUE(is_resident(buffers[0]));
  EXPECT_FALSE(is_resident(buffers[32]));
  EXPECT_EQ(pool.resident_bytes(), BufferPool::kBufferBytes);
}

}  // namespace
}  // namespace ginnel::forwarding

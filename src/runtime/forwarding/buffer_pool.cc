#include "runtime/forwarding/buffer_pool.h"

#include <algorithm>
#include <bit>

#include "base/assert.h"
#include "io/linux/pages.h"

namespace ginnel::forwarding {

BufferPool::BufferPool(std::size_t buffers)
    : memory_(std::make_unique_for_overwrite<std::byte[]>(buffers * kBufferBytes)),
      in_use_((buffers + kWordBits - 1) / kWordBits),
      available_(buffers) {}

std::byte* BufferPool::acquire() {
  GINNEL_ASSERT(available_ > 0);
  --available_;
  std::size_t word = 0;
  while (in_use_[word] == UINT64_MAX) ++word;
  const auto bit = static_cast<std::size_t>(std::countr_one(in_use_[word]));
  in_use_[word] |= std::uint64_t{1} << bit;
  const std::size_t index = word * kWordBits + bit;
  resident_ = std::max(resident_, index + 1);
  return memory_.get() + index * kBufferBytes;
}

void BufferPool::release(const std::byte* buffer) {
  const std::size_t index = static_cast<std::size_t>(buffer - memory_.get()) / kBufferBytes;
  in_use_[index / kWordBits] &= ~(std::uint64_t{1} << index % kWordBits);
  ++available_;
}

void BufferPool::trim() {
  std::size_t kept = 0;
  for (std::size_t word = 0; word < in_use_.size(); ++word) {
    if (in_use_[word] == 0) continue;
    kept = word * kWordBits + static_cast<std::size_t>(std::bit_width(in_use_[word]));
  }
  io::discard_pages(Bytes(memory_.get(), resident_bytes()).subspan(kept * kBufferBytes));
  resident_ = kept;
}

}  // namespace ginnel::forwarding

// A fixed number of equal buffers, which occupy memory only while the load needs them.
//
// The pool reserves address space for all of them, and always hands out the lowest free one. The
// buffers in use therefore stay in cache, and trim() can return the rest in one system call.
//
// Not thread-safe. Allocates only in the constructor.
#pragma once
#include <cstdint>
#include <memory>
#include <vector>

#include "base/bytes.h"

namespace ginnel::forwarding {

class BufferPool {
 public:
  static constexpr std::size_t kBufferBytes = 16 << 10;

  explicit BufferPool(std::size_t buffers);

  // Returns kBufferBytes of unspecified content, aligned as by `new`. Requires available() > 0.
  std::byte* acquire();
  void release(const std::byte* buffer);
  // Returns to the kernel the buffers above the highest one that is in use.
  void trim();

  std::size_t available() const { return available_; }
  // An upper bound on the memory that the buffers occupy.
  std::size_t resident_bytes() const { return resident_ * kBufferBytes; }

 private:
  static constexpr std::size_t kWordBits = 64;

  std::unique_ptr<std::byte[]> memory_;  // uninitialized, so unused pages are not committed
  std::vector<std::uint64_t> in_use_;    // one bit per buffer
  std::size_t available_;
  std::size_t resident_ = 0;  // no buffer from this index on occupies memory
};

}  // namespace ginnel::forwarding

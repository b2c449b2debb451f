// Memory for segments, as copy.h likes it. Unlike a vector it is not filled with zeros first, which
// would bring it into the cache, and a large one begins where a cache line does.
//
// One that was moved from must be assigned anew.
#pragma once
#include <memory>

#include "proto/kcp/copy.h"

namespace ginnel::kcp {

class Buffer {
 public:
  // It has so many bytes from now on, less than 4 GiB. They must be written before they are read.
  void reset(std::size_t size) {
    size_ = static_cast<std::uint32_t>(size);
    if (size_ <= capacity_) return;
    const bool is_large = size >= 8 * kLineBytes;
    memory_ = std::make_unique_for_overwrite<std::byte[]>(size + (is_large ? kLineBytes : 0));
    begin_ = memory_.get() + (is_large ? to_next_line(memory_.get()) : 0);
    capacity_ = size_;
  }
  Bytes bytes() { return {begin_, size_}; }
  ConstBytes bytes() const { return {begin_, size_}; }
  std::size_t size() const { return size_; }
  std::size_t capacity() const { return capacity_; }

 private:
  std::unique_ptr<std::byte[]> memory_;
  std::byte* begin_ = nullptr;
  std::uint32_t size_ = 0;
  std::uint32_t capacity_ = 0;
};

}  // namespace ginnel::kcp

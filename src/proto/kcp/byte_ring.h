// Ring buffer addressed by absolute stream offset. Bytes are appended at the end, read at any
// offset and dropped from the front.
//
// Capacity doubles on demand up to `bytes_max`.
#pragma once
#include <cstdint>

#include "proto/kcp/buffer.h"

namespace ginnel::kcp {

class ByteRing {
 public:
  explicit ByteRing(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // Requires bytes.size() <= free_space().
  void append(ConstBytes bytes);
  // Fills `out` from `offset`; begin() <= offset, offset + out.size() <= end().
  void copy(std::uint64_t offset, Bytes out) const;
  void drop_until(std::uint64_t offset);
  // Frees the memory. The ring must be empty.
  void release() {
    storage_ = {};
    front_ = 0;
  }

  std::uint64_t begin() const { return begin_; }
  std::uint64_t end() const { return end_; }
  std::size_t size() const { return static_cast<std::size_t>(end_ - begin_); }
  std::size_t free_space() const { return bytes_max_ - size(); }
  std::size_t bytes_max() const { return bytes_max_; }

 private:
  static constexpr std::size_t kBytesMin = 4096;

  [[gnu::noinline]] void resize(std::size_t capacity);
  std::size_t index_of(std::uint64_t offset) const;
  ConstBytes prefetch_hint(std::size_t pos, std::size_t size) const;

  std::size_t bytes_max_;
  Buffer storage_;
  std::size_t front_ = 0;  // storage index of begin_
  std::uint64_t begin_ = 0;
  std::uint64_t end_ = 0;  // begin_ <= end_ <= begin_ + bytes_max_
};

}  // namespace ginnel::kcp

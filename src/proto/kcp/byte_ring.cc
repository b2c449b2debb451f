#include "proto/kcp/byte_ring.h"

#include <algorithm>

#include "base/assert.h"
#include "proto/kcp/config.h"
#include "proto/kcp/prefetch.h"

namespace ginnel::kcp {

void ByteRing::append(ConstBytes bytes) {
  GINNEL_ASSERT(bytes.size() <= room());
  if (bytes.empty()) return;
  if (size() + bytes.size() > storage_.size()) grow(size() + bytes.size());
  const auto at = static_cast<std::size_t>(end_ % storage_.size());
  const std::size_t before_wrap = std::min(bytes.size(), storage_.size() - at);
  // Not std::ranges::copy, which g++ 12 compiles to a loop of single bytes.
  std::copy_n(bytes.begin(), before_wrap, storage_.begin() + static_cast<std::ptrdiff_t>(at));
  const ConstBytes wrapped = bytes.subspan(before_wrap);
  std::copy_n(wrapped.begin(), wrapped.size(), storage_.begin());
  end_ += bytes.size();
  prefetch_after(at, bytes.size());
}

void ByteRing::copy(std::uint64_t offset, Bytes out) const {
  GINNEL_ASSERT(offset >= begin_ && offset + out.size() <= end_);
  if (out.empty()) return;
  const auto at = static_cast<std::size_t>(offset % storage_.size());
  const std::size_t before_wrap = std::min(out.size(), storage_.size() - at);
  std::copy_n(storage_.begin() + static_cast<std::ptrdiff_t>(at), before_wrap, out.begin());
  std::copy_n(storage_.begin(), out.size() - before_wrap,
              out.begin() + static_cast<std::ptrdiff_t>(before_wrap));
  prefetch_after(at, out.size());
}

void ByteRing::prefetch_after(std::size_t at, std::size_t size) const {
  const std::size_t later = at + kPrefetchAhead * size;
  if (storage_.size() < kCachedBytes || size > kMtuMax || later + size > storage_.size()) return;
  prefetch(ConstBytes(storage_).subspan(later, size));
}

void ByteRing::drop_until(std::uint64_t offset) {
  GINNEL_ASSERT(offset >= begin_ && offset <= end_);
  begin_ = offset;
}

void ByteRing::grow(std::size_t size) {
  constexpr std::size_t kFirst = 4096;
  const std::size_t doubled = std::max({size, storage_.size() * 2, kFirst});
  ByteVector held(this->size());
  copy(begin_, held);
  storage_ = ByteVector(std::min(doubled, bytes_max_));
  end_ = begin_;
  append(held);
}

}  // namespace ginnel::kcp

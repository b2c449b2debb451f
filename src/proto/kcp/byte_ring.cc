#include "proto/kcp/byte_ring.h"

#include <algorithm>

#include "base/assert.h"
#include "proto/kcp/copy.h"

namespace ginnel::kcp {

void ByteRing::append(ConstBytes bytes) {
  GINNEL_ASSERT(bytes.size() <= free_space());
  if (bytes.empty()) return;
  if (size() + bytes.size() > storage_.size())
    resize(std::max(size() + bytes.size(), 2 * storage_.size()));
  const std::size_t pos = index_of(end_);
  end_ += bytes.size();
  const std::size_t before_wrap = std::min(bytes.size(), storage_.size() - pos);
  copy_into_window(bytes.first(before_wrap), storage_.bytes().subspan(pos),
                   prefetch_hint(pos, bytes.size()), size());
  const ConstBytes wrapped = bytes.subspan(before_wrap);
  std::copy_n(wrapped.begin(), wrapped.size(), storage_.bytes().begin());
}

void ByteRing::copy(std::uint64_t offset, Bytes out) const {
  GINNEL_ASSERT(offset >= begin_ && offset + out.size() <= end_);
  if (out.empty()) return;
  const std::size_t pos = index_of(offset);
  const std::size_t before_wrap = std::min(out.size(), storage_.size() - pos);
  copy_and_prefetch(storage_.bytes().subspan(pos, before_wrap), out,
                    prefetch_hint(pos, out.size()));
  const Bytes wrapped = out.subspan(before_wrap);
  std::copy_n(storage_.bytes().begin(), wrapped.size(), wrapped.begin());
}

std::size_t ByteRing::index_of(std::uint64_t offset) const {
  const std::size_t index = front_ + static_cast<std::size_t>(offset - begin_);
  return index < storage_.size() ? index : index - storage_.size();
}

// Predicts the location of an upcoming segment, assuming equal segment sizes.
ConstBytes ByteRing::prefetch_hint(std::size_t pos, std::size_t size) const {
  return storage_.bytes().subspan(std::min(pos + kPrefetchDistance * size, storage_.size()));
}

void ByteRing::drop_until(std::uint64_t offset) {
  GINNEL_ASSERT(offset >= begin_ && offset <= end_);
  front_ = index_of(offset);
  begin_ = offset;
}

void ByteRing::resize(std::size_t capacity) {
  Buffer storage(std::min(std::max(capacity, kBytesMin), bytes_max_));
  copy(begin_, storage.bytes().first(size()));
  storage_ = std::move(storage);
  front_ = 0;
}

}  // namespace ginnel::kcp

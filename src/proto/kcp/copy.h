// Copies a segment's bytes. A large window does not fit into the processor's nearest caches, and
// each copy would wait for memory. So with each cache line that it copies, this asks for a line of
// a later segment. Asked for all at once, those lines would hold the copy up.
#pragma once
#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "base/bytes.h"

namespace ginnel::kcp {

// So many segments ahead is far enough.
inline constexpr std::uint32_t kPrefetchAhead = 2;

// `to` has room for `from`, and does not overlap it. `later` will be read or written soon; it is
// only a hint, and may be empty.
inline void copy_and_prefetch(ConstBytes from, Bytes to, ConstBytes later) {
  constexpr std::size_t kLineBytes = 64;
  GINNEL_ASSERT(from.size() <= to.size());
  if (from.size() < kLineBytes) {
    // Not std::ranges::copy, which g++ 12 compiles to a loop of single bytes.
    std::copy_n(from.begin(), from.size(), to.begin());
    return;
  }
  if (later.size() < from.size()) later = from;
  const auto copy_line = [&](std::size_t at) {
    __builtin_prefetch(&later[at]);
    std::memcpy(&to[at], &from[at], kLineBytes);
  };
  const std::size_t last = from.size() - kLineBytes;  // it may overlap the one before
  for (std::size_t at = 0; at < last; at += kLineBytes) copy_line(at);
  copy_line(last);
}

}  // namespace ginnel::kcp

// Copies a segment's bytes. A large window does not fit into the processor's caches, and a plain
// copy would wait for memory (docs/decisions/0127).
#pragma once
#include <algorithm>
#include <cstring>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "base/assert.h"
#include "base/bytes.h"

namespace ginnel::kcp {

// So many segments ahead is far enough.
inline constexpr std::uint32_t kPrefetchAhead = 4;
inline constexpr std::size_t kLineBytes = 64;
// What waits behind more than this has left the cache when it is read.
inline constexpr std::size_t kCachedBytes = std::size_t{2} << 20;

// In bytes; 0 where a line begins.
inline std::size_t to_next_line(const std::byte* place) {
  return -reinterpret_cast<std::uintptr_t>(place) % kLineBytes;
}

// With each cache line that it copies, it asks for a line of `later`. Asked for all at once, those
// would hold the copy up.
// `to` has room for `from`, and does not overlap it. `later` will be read or written soon; it is
// only a hint, and may be empty.
inline void copy_and_prefetch(ConstBytes from, Bytes to, ConstBytes later) {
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

// Writes straight to memory, on x86. `to` is where a cache line begins. Another thread sees the
// bytes only after a lock.
inline void stream_line(const std::byte* from, std::byte* to) {
#ifdef __SSE2__
  for (std::size_t at = 0; at < kLineBytes; at += sizeof(__m128i)) {
    __m128i part;
    std::memcpy(&part, from + at, sizeof(part));
    _mm_stream_si128(reinterpret_cast<__m128i*>(to + at), part);
  }
#else
  std::memcpy(to, from, kLineBytes);
#endif
}

// As copy_and_prefetch(), for bytes that will wait behind `waiting` others. If those are many, it
// writes past the cache. Only whole lines gain by that: parts of one are far slower so.
inline void copy_into_window(ConstBytes from, Bytes to, ConstBytes later, std::size_t waiting) {
  if (waiting <= kCachedBytes || from.size() < 4 * kLineBytes)
    return copy_and_prefetch(from, to, later);
  GINNEL_ASSERT(from.size() <= to.size());
  if (later.size() >= from.size()) {
    for (const std::byte* edge : {later.data(), later.data() + from.size()}) {
      if (to_next_line(edge) > 0) __builtin_prefetch(edge);
    }
  }
  std::size_t at = to_next_line(to.data());
  std::copy_n(from.data(), at, to.data());
  for (; at + kLineBytes <= from.size(); at += kLineBytes) stream_line(&from[at], &to[at]);
  std::copy_n(from.data() + at, from.size() - at, to.data() + at);
}

}  // namespace ginnel::kcp

// Cache-aware payload copies. A large window exceeds the CPU caches, so a plain memcpy stalls on
// memory.
#pragma once
#include <algorithm>
#include <cstring>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "base/assert.h"
#include "base/bytes.h"

namespace ginnel::kcp {

// How many segments ahead to prefetch.
inline constexpr std::uint32_t kPrefetchDistance = 4;
inline constexpr std::size_t kCacheLineBytes = 64;
// Data queued behind more than this is evicted from the cache before it is read.
inline constexpr std::size_t kNonTemporalThresholdBytes = std::size_t{2} << 20;

// Returns 0 if `address` is cache-line aligned.
inline std::size_t bytes_to_line_boundary(const std::byte* address) {
  return -reinterpret_cast<std::uintptr_t>(address) % kCacheLineBytes;
}

// Copies `from` to `to`, prefetching one cache line of `prefetch` per line copied. Issuing all
// prefetches at once would stall the copy. The buffers must not overlap. `prefetch` is only a hint
// and may be empty.
inline void copy_and_prefetch(ConstBytes from, Bytes to, ConstBytes prefetch) {
  GINNEL_ASSERT(from.size() <= to.size());
  if (from.size() < kCacheLineBytes) {
    // Avoid std::ranges::copy, which g++ 12 compiles to a bytewise loop.
    std::copy_n(from.begin(), from.size(), to.begin());
    return;
  }
  if (prefetch.size() < from.size()) prefetch = from;
  const auto copy_line = [&](std::size_t offset) {
    __builtin_prefetch(&prefetch[offset]);
    std::memcpy(&to[offset], &from[offset], kCacheLineBytes);
  };
  const std::size_t last = from.size() - kCacheLineBytes;  // may overlap the previous line
  for (std::size_t offset = 0; offset < last; offset += kCacheLineBytes) copy_line(offset);
  copy_line(last);
}

// Bypasses the cache on x86. `to` must be cache-line aligned. Other threads see the data only after
// a locked operation.
inline void copy_line_non_temporal(const std::byte* from, std::byte* to) {
#ifdef __SSE2__
  for (std::size_t offset = 0; offset < kCacheLineBytes; offset += sizeof(__m128i)) {
    __m128i part;
    std::memcpy(&part, from + offset, sizeof(part));
    _mm_stream_si128(reinterpret_cast<__m128i*>(to + offset), part);
  }
#else
  std::memcpy(to, from, kCacheLineBytes);
#endif
}

// Like copy_and_prefetch(), but uses non-temporal stores if `queued_bytes` is large. Partial cache
// lines are copied normally, as non-temporal stores are much slower for them.
inline void copy_into_window(ConstBytes from, Bytes to, ConstBytes prefetch,
                             std::size_t queued_bytes) {
  if (queued_bytes <= kNonTemporalThresholdBytes || from.size() < 4 * kCacheLineBytes)
    return copy_and_prefetch(from, to, prefetch);
  GINNEL_ASSERT(from.size() <= to.size());
  if (prefetch.size() >= from.size()) {
    for (const std::byte* edge : {prefetch.data(), prefetch.data() + from.size()}) {
      if (bytes_to_line_boundary(edge) > 0) __builtin_prefetch(edge);
    }
  }
  std::size_t offset = bytes_to_line_boundary(to.data());
  std::copy_n(from.data(), offset, to.data());
  for (; offset + kCacheLineBytes <= from.size(); offset += kCacheLineBytes)
    copy_line_non_temporal(&from[offset], &to[offset]);
  std::copy_n(from.data() + offset, from.size() - offset, to.data() + offset);
}

}  // namespace ginnel::kcp

// A large window does not fit into the processor's caches, and each copy of a segment would wait
// for memory. So whoever copies one asks for the bytes of a later one.
#pragma once
#include "base/bytes.h"

namespace ginnel::kcp {

// Less than this is in some cache anyway, and asking costs more than it saves.
inline constexpr std::size_t kCachedBytes = 4 << 20;
// So many segments later the bytes are needed.
inline constexpr std::uint32_t kPrefetchAhead = 4;

inline void prefetch(ConstBytes bytes) {
  constexpr std::size_t kLineBytes = 64;
  for (std::size_t at = 0; at < bytes.size(); at += kLineBytes) __builtin_prefetch(&bytes[at]);
}

}  // namespace ginnel::kcp

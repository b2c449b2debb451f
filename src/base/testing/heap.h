// How much memory this program has taken and not freed. For tests of limits.
#pragma once
#include <malloc.h>

#include <cstddef>

namespace ginnel::testing {

// 0 under a sanitizer, which brings its own malloc.
inline std::size_t heap_bytes() {
  const auto heap = mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

}  // namespace ginnel::testing

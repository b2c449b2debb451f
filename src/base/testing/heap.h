// Heap usage, for tests of memory limits.
#pragma once
#include <malloc.h>

#include <cstddef>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define GINNEL_SANITIZER_MALLOC
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define GINNEL_SANITIZER_MALLOC
#endif
#endif

#ifdef GINNEL_SANITIZER_MALLOC
// From <sanitizer/allocator_interface.h>, which GCC does not install.
extern "C" {
std::size_t __sanitizer_get_current_allocated_bytes();
int __sanitizer_install_malloc_and_free_hooks(void (*on_malloc)(const volatile void*, std::size_t),
                                              void (*on_free)(const volatile void*));
}
#endif

namespace ginnel::testing {

// Bytes currently allocated by this process.
inline std::size_t heap_bytes() {
#ifdef GINNEL_SANITIZER_MALLOC
  return __sanitizer_get_current_allocated_bytes();
#elif defined(_WIN32)
  std::size_t total = 0;
  for (_HEAPINFO block{}; _heapwalk(&block) == _HEAPOK;) {
    if (block._useflag == _USEDENTRY) total += block._size;
  }
  return total;
#else
  const auto heap = mallinfo2();
  return heap.uordblks + heap.hblkhd;
#endif
}

}  // namespace ginnel::testing

// Heap usage, for tests of memory limits.
#pragma once
#include <malloc.h>

#include <array>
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

// glibc keeps up to seven freed blocks of each small size in a cache for the thread, and reports
// them as allocated. That is up to 240 kB, depending on what ran before. A full cache adds the same
// amount to every reading.
inline void fill_malloc_cache() {
  constexpr std::size_t kCachedBytesMax = 1032;
  for (std::size_t size = 24; size <= kCachedBytesMax; size += 16) {
    std::array<void* volatile, 32> blocks{};  // malloc() may give some of them the next size
    for (auto& block : blocks) block = malloc(size);
    for (void* block : blocks) free(block);
  }
}

// Bytes currently allocated by this process, plus a constant.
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
  fill_malloc_cache();
  const auto heap = mallinfo2();
  return heap.uordblks + heap.hblkhd;
#endif
}

}  // namespace ginnel::testing

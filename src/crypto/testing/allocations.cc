#include "crypto/testing/allocations.h"

#include <atomic>
#include <cstddef>

#include "base/testing/heap.h"

namespace {
std::atomic<std::uint64_t> count{0};
}

namespace ginnel::testing {
std::uint64_t allocations() { return count.load(std::memory_order_relaxed); }
}  // namespace ginnel::testing

#ifdef GINNEL_SANITIZER_MALLOC
[[maybe_unused]] const int kHooks = __sanitizer_install_malloc_and_free_hooks(
    [](const volatile void*, std::size_t) { count.fetch_add(1, std::memory_order_relaxed); },
    [](const volatile void*) {});
#elif defined(_WIN32)
#include <openssl/crypto.h>

// The linker redirects the program's own calls, including operator new's, but not libcrypto's.
extern "C" {
void* __wrap_malloc(std::size_t size) {
  count.fetch_add(1, std::memory_order_relaxed);
  return calloc(1, size);  // with LLD, __real_malloc would call this function again
}
}

[[maybe_unused]] const int kHooks =
    CRYPTO_set_mem_functions([](std::size_t size, const char*, int) { return __wrap_malloc(size); },
                             [](void* old, std::size_t size, const char*, int) {
                               count.fetch_add(1, std::memory_order_relaxed);
                               return realloc(old, size);
                             },
                             [](void* block, const char*, int) { free(block); });
#else
// Interpose glibc's allocator. This also affects shared libraries.
extern "C" {
// NOLINTBEGIN(bugprone-reserved-identifier): glibc defines these names
void* __libc_malloc(std::size_t size);
void* __libc_calloc(std::size_t n, std::size_t size);
void* __libc_realloc(void* old, std::size_t size);
void* __libc_memalign(std::size_t alignment, std::size_t size);
// NOLINTEND(bugprone-reserved-identifier)

[[gnu::visibility("default")]] void* malloc(std::size_t size) noexcept {
  count.fetch_add(1, std::memory_order_relaxed);
  return __libc_malloc(size);
}
[[gnu::visibility("default")]] void* calloc(std::size_t n, std::size_t size) noexcept {
  count.fetch_add(1, std::memory_order_relaxed);
  return __libc_calloc(n, size);
}
[[gnu::visibility("default")]] void* realloc(void* old, std::size_t size) noexcept {
  count.fetch_add(1, std::memory_order_relaxed);
  return __libc_realloc(old, size);
}
[[gnu::visibility("default")]] void* aligned_alloc(std::size_t alignment,
                                                   std::size_t size) noexcept {
  count.fetch_add(1, std::memory_order_relaxed);
  return __libc_memalign(alignment, size);
}
}
#endif

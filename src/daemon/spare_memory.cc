#include "daemon/spare_memory.h"

#include <malloc.h>

namespace ginnel::runtime {
namespace {

// Larger blocks get pages of their own, which go back to the kernel when the block is freed. The
// limit is set here, because otherwise glibc raises it to the size of the largest block that was
// ever freed.
constexpr int kOwnPagesBytes = 128 << 10;
constexpr std::size_t kWorthBytes = 256 << 10;

}  // namespace

void limit_spare_memory() {
  // NOLINTBEGIN(concurrency-mt-unsafe): runs before any thread starts
  (void)mallopt(M_MMAP_THRESHOLD, kOwnPagesBytes);
  (void)mallopt(M_TRIM_THRESHOLD, kOwnPagesBytes);
  // NOLINTEND(concurrency-mt-unsafe)
}

void give_back_spare_memory() {
  if (mallinfo2().fordblks >= kWorthBytes) (void)malloc_trim(0);
}

}  // namespace ginnel::runtime

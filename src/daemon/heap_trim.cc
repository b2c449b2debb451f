#include "daemon/heap_trim.h"

#include <malloc.h>
#include <sys/prctl.h>

namespace ginnel::daemon {
namespace {

// Larger blocks are mmapped and released on free. Unless set explicitly, glibc raises the threshold
// to the largest block ever freed.
constexpr int kMmapThresholdBytes = 128 << 10;
constexpr std::size_t kTrimMinBytes = 256 << 10;

}  // namespace

void configure_heap() {
  // NOLINTBEGIN(concurrency-mt-unsafe): runs before any thread starts
  (void)mallopt(M_MMAP_THRESHOLD, kMmapThresholdBytes);
  (void)mallopt(M_TRIM_THRESHOLD, kMmapThresholdBytes);
  // NOLINTEND(concurrency-mt-unsafe)
  // The packet buffers are large and mostly untouched. Where transparent huge pages are the
  // default, one packet in such a buffer would commit 2 MiB.
  (void)::prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
}

void trim_heap() {
  if (mallinfo2().fordblks >= kTrimMinBytes) (void)malloc_trim(0);
}

}  // namespace ginnel::daemon

// Returns the memory of a buffer to the kernel without freeing the buffer.
#pragma once
#include <sys/mman.h>
#include <unistd.h>

#include <memory>

#include "base/bytes.h"

namespace ginnel::io {

// Releases the pages that lie wholly within `memory`, which must be on the heap. Its contents are
// then unspecified, and the kernel supplies each page again when it is next written.
inline void discard_pages(Bytes memory) {
  const auto page_bytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  void* first = memory.data();
  std::size_t size = memory.size();
  if (std::align(page_bytes, page_bytes, first, size) == nullptr) return;
  (void)::madvise(first, size - size % page_bytes, MADV_DONTNEED);  // fails for locked memory
}

}  // namespace ginnel::io

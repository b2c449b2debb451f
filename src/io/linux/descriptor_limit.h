// The process's limit on descriptors.
#pragma once
#include <sys/eventfd.h>
#include <sys/resource.h>

#include <algorithm>

#include "io/fd.h"

namespace ginnel::io {

// Estimates how many can be opened until three quarters of the limit are in use. The kernel assigns
// the lowest free number, so the estimate is high only until the gaps have been filled.
inline std::size_t spare_descriptors() {
  rlimit limit{};
  const Fd lowest(::eventfd(0, EFD_CLOEXEC));
  if (!lowest || getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  const rlim_t usable = limit.rlim_cur / 4 * 3;
  return static_cast<std::size_t>(usable - std::min(usable, static_cast<rlim_t>(lowest.get())));
}

// Raises the soft limit, capped by the hard limit. For Ginnel's own programs, never the library.
inline void raise_descriptor_limit() {
  constexpr rlim_t kWanted = 65'536;
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= kWanted) return;
  limit.rlim_cur = std::min(limit.rlim_max, kWanted);
  (void)setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace ginnel::io

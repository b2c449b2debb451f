// The default limit of 1024 descriptors is too low for a thousand streams.
#pragma once
#include <sys/resource.h>

#include <algorithm>

namespace ginnel::io {

// Raises the soft limit, capped by the hard limit.
inline void raise_descriptor_limit() {
  constexpr rlim_t kWanted = 4096;
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= kWanted) return;
  limit.rlim_cur = std::min(limit.rlim_max, kWanted);
  (void)setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace ginnel::io

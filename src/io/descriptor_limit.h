// A process may usually have 1024 descriptors. One that carries a thousand streams needs more.
#pragma once
#include <sys/resource.h>

#include <algorithm>

namespace ginnel::io {

// As far as the hard limit allows.
inline void raise_descriptor_limit() {
  constexpr rlim_t kWanted = 4096;
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= kWanted) return;
  limit.rlim_cur = std::min(limit.rlim_max, kWanted);
  (void)setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace ginnel::io

// Counts the CPU cores available to this process.
#pragma once
#include <sched.h>

#include <cstddef>

namespace ginnel::io {

// Unlike std::thread::hardware_concurrency(), always respects the affinity mask and cpusets.
inline std::size_t available_cores() {
  cpu_set_t cores;
  if (::sched_getaffinity(0, sizeof cores, &cores) != 0) return 1;
  return static_cast<std::size_t>(CPU_COUNT(&cores));
}

}  // namespace ginnel::io

// Models a host that is short of CPU time. Packets wait in the kernel while the process is paused.
#pragma once
#include <algorithm>

#include "base/instant.h"

namespace ginnel::sim {

struct Starvation {
  Nanoseconds period{0};
  Nanoseconds pause{0};       // at the start of each period; less than the period
  bool is_irregular = false;  // each pause lasts between zero and `pause`
  Nanoseconds timer_tick{0};  // timers fire only at multiples of this

  // Returns the first instant from `at` on at which the process runs.
  Instant runs_at(Instant at) const {
    if (pause == 0ns) return at;
    const std::int64_t index = at.ns / period.count();
    // Fibonacci hashing of the square gives a well-mixed number from 0 to 255.
    const auto share =
        static_cast<int>(static_cast<std::uint64_t>(index * index) * 0x9e3779b97f4a7c15u >> 56);
    return std::max(at, Instant{} + index * period + (is_irregular ? pause * share / 255 : pause));
  }
  Instant fires_at(Instant deadline) const {
    if (timer_tick == 0ns) return runs_at(deadline);
    const std::int64_t ticks = (deadline.ns + timer_tick.count() - 1) / timer_tick.count();
    return runs_at(Instant{} + ticks * timer_tick);
  }
};

}  // namespace ginnel::sim

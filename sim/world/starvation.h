// Models a host that is short of CPU time. Packets wait in the kernel while the process is paused.
#pragma once
#include <algorithm>
#include <functional>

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

// Makes work take virtual time. The host then runs in turns, like the engine's event loop: it reads
// its socket, runs its timers and sends, while further datagrams wait.
struct CpuCosts {
  static constexpr std::size_t kDatagramsPerTurn = 512;
  static constexpr std::size_t kSocketDatagramsMax = 8192;  // further ones are dropped

  Nanoseconds datagram{0};  // received or sent
  Nanoseconds operation{0};
  std::function<std::uint64_t()> count_operations;  // of all machines so far
};

}  // namespace ginnel::sim

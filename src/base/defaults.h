// The defaults of those settings in ginnel.toml that the sans-I/O layers need too, because tests
// and the simulator configure them without a file. `ginnel help config` describes the settings.
#pragma once
#include <cstdint>

#include "base/instant.h"

namespace ginnel::defaults {

inline constexpr Nanoseconds kResolveTimeout = 10s;     // network.resolve_timeout
inline constexpr Nanoseconds kRetain = 30s;             // network.retain
inline constexpr std::uint32_t kWatchLimit = 256;       // network.watch_limit
inline constexpr std::uint32_t kProbesPerSecond = 500;  // punch.probes_per_second
inline constexpr double kOverheadMax = 0.2;             // link.overhead_max
inline constexpr std::uint64_t kCopyRate = 2'000'000;   // bits per second
inline constexpr Nanoseconds kElectionTimeout = 500ms;  // hub.election_timeout

}  // namespace ginnel::defaults

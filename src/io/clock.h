// System clocks. Only drivers read them; state machines receive `now` as an argument. Thread-safe.
#pragma once
#include <ctime>

#include "base/instant.h"

namespace ginnel::io {

// A monotonic clock that includes suspend, so that sessions expire correctly on resume.
Instant now();
// Returns the total time spent suspended since boot.
Nanoseconds suspended_time();
// UTC. May jump.
Wall wall();

// `duration` must not be negative.
inline timespec to_timespec(Nanoseconds duration) {
  return {static_cast<std::time_t>(duration / 1s), static_cast<long>((duration % 1s).count())};
}

}  // namespace ginnel::io

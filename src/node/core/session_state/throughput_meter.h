// Measures a session's data rate.
#pragma once
#include <cstdint>
#include <utility>

#include "base/instant.h"
#include "node/core/counter_delta.h"

namespace ginnel::node {

struct ThroughputMeter {
  // Call with a cumulative byte count. `now` must strictly increase.
  void update(Instant now, std::uint64_t bytes) {
    const std::chrono::duration<float> elapsed = now - std::exchange(updated_at_, now);
    rate = static_cast<float>(bytes_.update(bytes)) / elapsed.count();
  }
  Instant updated_at() const { return updated_at_; }

  float rate = 0;  // bytes per second, between the last two updates

 private:
  CounterDelta bytes_;
  Instant updated_at_{-1};
};

}  // namespace ginnel::node

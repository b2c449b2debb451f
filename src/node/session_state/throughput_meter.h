// Measures a session's send rate.
#pragma once
#include <cstdint>
#include <utility>

#include "base/instant.h"
#include "node/common/counter_delta.h"

namespace ginnel::node {

struct ThroughputMeter {
  // Call a few times per second with a cumulative byte count. `now` must strictly increase.
  void update(Instant now, std::uint64_t sent) {
    const std::chrono::duration<float> elapsed = now - std::exchange(updated_at_, now);
    tx_rate = static_cast<float>(sent_.update(sent)) / elapsed.count();
  }

  float tx_rate = 0;  // bytes per second, between the last two updates

 private:
  Instant updated_at_{-1};
  CounterDelta sent_;
};

}  // namespace ginnel::node

// Measures how long a peer has been silent while data is pending for it. Time is accumulated per
// tick, so that a local suspend does not time peers out.
#pragma once
#include <algorithm>
#include <optional>

#include "base/instant.h"

namespace ginnel::node {

class PeerTimeout {
 public:
  // A longer gap between ticks counts as at most two intervals.
  static constexpr Nanoseconds kTickInterval = 1s;

  void tick(Instant now, std::optional<Instant> last_received, bool has_pending) {
    if (!has_pending) {
      last_tick_.reset();
      return;
    }
    if (!last_tick_ || (last_received && *last_received >= *last_tick_)) {
      elapsed_ = lap_start_ = Nanoseconds(0);
    } else {
      elapsed_ += std::min(now - *last_tick_, 2 * kTickInterval);
    }
    last_tick_ = now;
  }
  void stop() { last_tick_.reset(); }
  Nanoseconds elapsed() const { return last_tick_ ? elapsed_ : Nanoseconds(0); }
  // The part of elapsed() since start_lap(), or all of it if the silence began later.
  Nanoseconds lap() const { return last_tick_ ? elapsed_ - lap_start_ : Nanoseconds(0); }
  void start_lap() { lap_start_ = elapsed_; }
  std::optional<Instant> next_tick() const {
    return last_tick_ ? std::optional(*last_tick_ + kTickInterval) : std::nullopt;
  }

 private:
  std::optional<Instant> last_tick_;  // set while data is pending
  Nanoseconds elapsed_{};
  Nanoseconds lap_start_{};
};

}  // namespace ginnel::node

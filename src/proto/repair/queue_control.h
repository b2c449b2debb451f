// How long the packets of one thick flow wait, and when its sender must hear of it: controlled
// delay (RFC 8289) with a measure of its own. TCP needs more than a round trip of queue to keep the
// path busy after it has slowed down, and while it waits for a repetition.
//
// Never allocates.
#pragma once
#include <algorithm>
#include <cmath>

#include "proto/pace/round_trip.h"

namespace ginnel::repair {

class QueueControl {
 public:
  // Of each packet that leaves the queue. `has_more`: others wait behind it. True: its sender is to
  // slow down, so it is marked or dropped.
  bool pop(Instant now, Nanoseconds waited, bool has_more, Nanoseconds round_trip) {
    const double weight = pace::seconds(now - popped_at_) / pace::seconds(4 * round_trip + kWaitMin);
    fullness_ += ((has_more ? 1.f : 0.f) - fullness_) * static_cast<float>(std::min(weight, 1.));
    popped_at_ = now;
    if (waited < kWaitMin + round_trip * 3 / 2 || !has_more) {
      slow_since_ = {};
      signals_ = 0;
      return false;
    }
    const Nanoseconds interval =
        round_trip * 3 + kInterval;  // TCP's round trip includes this queue
    if (slow_since_ == Instant{}) {
      slow_since_ = now;
      slow_down_at_ = now + interval;
    }
    if (now < slow_down_at_) return false;
    slow_down_at_ = now + interval / static_cast<std::int64_t>(std::sqrt(++signals_));
    return true;
  }
  // The flow has grown: lately it had more to send most of the time.
  bool is_full() const { return fullness_ > 0.7f; }

 private:
  static constexpr Nanoseconds kWaitMin = 40ms;
  static constexpr Nanoseconds kInterval = 100ms;

  Instant slow_since_{};  // its packets have waited too long since then; 0: they have not
  Instant slow_down_at_{};
  std::uint32_t signals_ = 0;
  float fullness_ = 0;  // the share of the time
  Instant popped_at_{};
};

}  // namespace ginnel::repair

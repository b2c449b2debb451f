// How long the packets of one thick flow wait, and when its sender must hear of it: controlled
// delay (RFC 8289) with a measure of its own. TCP needs a round trip of queue to keep the path busy
// after it has slowed down, and more for the times when it waits for a repetition.
//
// Never allocates.
#pragma once
#include <algorithm>
#include <cmath>

#include "base/instant.h"
#include "proto/repair/spare_gauge.h"

namespace ginnel::repair {

class QueueControl {
 public:
  struct Times {
    Nanoseconds round_trip{0};
    Nanoseconds spare{0};  // of queue, which the flow uses up while it waits for repetitions

    // Packets that wait longer than this for some time make their sender slow down.
    Nanoseconds target() const { return kWaitMin + round_trip + spare; }
    // The queue takes no more than leaves in this time.
    Nanoseconds longest() const { return target() + round_trip + kInterval; }
  };

  // Of each packet that leaves the queue. `has_more`: others wait behind it. True: its sender is to
  // slow down, so it is marked or dropped.
  bool pop(Instant now, Nanoseconds waited, bool has_more, const Times& times) {
    // Without a known loss no spare is asked for, and none is there when the loss shows.
    spare_.note(now, times.spare > 0ns && waited >= times.spare, has_more, times.round_trip);
    if (waited < times.target() || !has_more) {
      slow_since_ = {};
      signals_ = 0;
      return false;
    }
    const Nanoseconds interval = times.round_trip * 3 + kInterval;
    if (slow_since_ == Instant{}) {
      slow_since_ = now;
      slow_down_at_ = now + interval;
    }
    if (now < slow_down_at_) return false;
    // TCP's round trip includes this queue, so it answers only after a longer time.
    slow_down_at_ =
        now + (interval + times.spare * 3) / static_cast<std::int64_t>(std::sqrt(++signals_));
    return true;
  }
  // The flow's window has room for repetitions.
  bool has_spare() const { return spare_.has_spare(); }

 private:
  static constexpr Nanoseconds kWaitMin = 40ms;
  static constexpr Nanoseconds kInterval = 100ms;

  Instant slow_since_{};  // its packets have waited too long since then; 0: they have not
  Instant slow_down_at_{};
  std::uint32_t signals_ = 0;
  SpareGauge spare_;
};

}  // namespace ginnel::repair

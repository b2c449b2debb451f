// Measures the length of a path anew. For a moment little is under way, so our own queue drains.
//
//   renewal.begin(now, gauge, rate);
//   ... keep at most renewal.window() under way, until renewal.is_over(now) ...
//   const auto found = renewal.end(now, gauge);
//
// Pure; never allocates.
#pragma once
#include <algorithm>
#include <utility>

#include "proto/pace/queue_gauge.h"
#include "proto/pace/round_trip.h"

namespace ginnel::pace {

class Renewal {
 public:
  enum class Found : std::uint8_t { kAlike, kShorter, kFarLonger };
  static constexpr Nanoseconds kFarLonger = 100ms;  // more than most queues of others add

  // Call it at each answer. True once in 5 s, and for all senders of this host at the same time.
  // A long path needs more time to recover, and leaves some of these moments out.
  bool is_common_moment(Instant now, Nanoseconds trip) {
    const Nanoseconds each = kCommonEach * (1 << std::min<std::int64_t>(trip / kLongTrip, 3));
    const Nanoseconds since_last = now - std::exchange(asked_, now);
    return (now - Instant{}) % each < std::min(since_last, kLasts);
  }

  // `rate`: bytes per second that may go meanwhile.
  void begin(Instant now, QueueGauge& gauge, double rate) {
    shortest_before_ = gauge.shortest();
    window_ = static_cast<std::size_t>(rate * seconds(shortest_before_));
    ends_ = now + kLasts + 2 * shortest_before_;
    gauge.begin_renewal(now);
  }
  std::size_t window() const { return window_; }  // bytes
  bool is_over(Instant now) const { return now >= ends_; }
  Found end(Instant now, QueueGauge& gauge) const {
    if (gauge.is_queue(shortest_before_)) return Found::kShorter;
    gauge.renew(now);
    return gauge.shortest() > 2 * shortest_before_ + kFarLonger ? Found::kFarLonger : Found::kAlike;
  }

 private:
  static constexpr Nanoseconds kLasts = 100ms;  // and two round trips
  static constexpr Nanoseconds kCommonEach = 5s;
  static constexpr Nanoseconds kLongTrip = 200ms;  // each such length doubles that, up to 40 s

  std::size_t window_ = 0;
  Nanoseconds shortest_before_{0};
  Instant ends_{};
  Instant asked_{};
};

}  // namespace ginnel::pace

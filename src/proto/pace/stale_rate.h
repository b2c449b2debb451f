// A sender that pauses never measures the rate anew. If the path has become slower, each of its
// trains fills the queue, and loses its end. This notices that.
//
// Pure; never allocates.
#pragma once
#include "base/instant.h"

namespace ginnel::pace {

class StaleRate {
 public:
  struct Round {
    double loss = 0;        // a share
    Nanoseconds waited{0};  // its packets on average, longer than the fastest one
    Nanoseconds jitter{0};  // of the path
  };

  // After each receipt. Bytes per second: what has `arrived`, and the `rate` that we believe in.
  void note(Instant now, double arrived, double rate) {
    if (arrived > rate * kNearlyAll) all_at_ = now;
    if (arrived > rate / 2) half_at_ = now;
  }
  bool is_too_high(Instant now, const Round& round) const {
    if (round.waited < kQueue) return false;
    // On a path that is far slower the trains themselves look like jitter.
    if (now - half_at_ > kStaleAfter && round.loss > kMuchLoss) return true;
    return now - all_at_ > kStaleAfter && round.loss > kSomeLoss && round.waited >= round.jitter;
  }

 private:
  static constexpr double kNearlyAll = 0.97;
  static constexpr Nanoseconds kStaleAfter = 3s;
  static constexpr Nanoseconds kQueue = 8ms;
  static constexpr double kSomeLoss = 0.02;
  static constexpr double kMuchLoss = 0.08;

  // When so much of the rate last arrived.
  Instant all_at_ = Instant{} - 1h;
  Instant half_at_ = all_at_;
};

}  // namespace ginnel::pace

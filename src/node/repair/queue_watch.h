// Notices that a transfer on the fast way keeps a queue on the path: round trips stay long.
//
//   if (watch.asks(now, rtt)) ... send a PING ...            // while much is sent
//   if (const auto path = watch.answer(now, trip, sent)) ... pace at path->rate ...
//   if (watch.has_slowed(now, pace_rate)) ... go back to the fast way ...
//
// Never allocates.
#pragma once
#include <algorithm>
#include <optional>
#include <utility>

#include "proto/pace/figures.h"
#include "proto/pace/round_trip.h"

namespace ginnel::node {

class QueueWatch {
 public:
  static constexpr Nanoseconds kForgets = 10s;  // after the last question: the path may be another

  // `rtt`: as others know it.
  bool asks(Instant now, std::optional<Nanoseconds> rtt) {
    if (now < next_) return false;
    if (now - next_ > kForgets) *this = {};
    least_ = std::min(least_, rtt.value_or(least_));
    next_ = now + kEach;
    return true;
  }
  // `sent`: all bytes so far. nullopt: there is no queue, or not yet for long.
  std::optional<pace::Known> answer(Instant now, Nanoseconds trip, std::uint64_t sent) {
    if (trip <= 0ns) return std::nullopt;
    least_ = std::min(least_, trip);
    if (trip - least_ < kQueue)
      since_.reset();
    else if (!since_)
      since_ = now, sent_ = sent;
    if (!since_ || now - *since_ < kLasts) return std::nullopt;
    rate_ = static_cast<double>(sent - sent_) / pace::seconds(now - *std::exchange(since_, {}));
    compare_at_ = now + kComparesAfter;
    return pace::Known{.rate = rate_, .shortest_trip = least_, .is_full = true};
  }
  // True: the pace gets far less than the fast way did, so the queue was in a slow host. Then
  // nothing is asked for some minutes.
  bool has_slowed(Instant now, double rate) {
    if (now < compare_at_ || rate >= kSlower * std::exchange(rate_, 0)) return false;
    next_ = now + kRests;
    return true;
  }
  bool rests(Instant now) const { return next_ > now + kEach; }

 private:
  static constexpr Nanoseconds kEach = 400ms;
  static constexpr Nanoseconds kQueue = 25ms;
  // The test against TCP looks for the same queue, and needs 2 s.
  static constexpr Nanoseconds kLasts = 2400ms;
  static constexpr Nanoseconds kComparesAfter = 5s;
  static constexpr double kSlower = 0.6;
  static constexpr Nanoseconds kRests = 10min;

  Instant next_;
  Nanoseconds least_ = 1h;
  std::optional<Instant> since_;  // all answers were late
  std::uint64_t sent_ = 0;        // until then
  double rate_ = 0;               // bytes per second of the fast way; 0: it has been compared
  Instant compare_at_;
};

}  // namespace ginnel::node

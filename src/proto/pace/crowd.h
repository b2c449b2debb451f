// The rate on a path whose queue others fill. A sender that waits for that queue to go away gets
// next to nothing beside TCP, so here we aim at half of the path.
//
//   Crowd crowd(now, rate, round_trip);
//   crowd.handle(now, {...});                  // after each answer
//   ... send at crowd.pacing_rate(), with at most crowd.window() under way, until crowd.is_over()
//
// A cycle has three round trips: 15 % faster, 15 % slower, then evenly. A queue serves
// senders in proportion to what they put in. So a sender with the share s gets 1.15 / (1 + 0.15 s)
// times its rate in the first one: 1.15 with a tiny share, 1.07 with half, 1 if it is alone. The
// next rate is about 0.95 of that: it grows below half of the path and shrinks above it. If the
// queue was our own after all, it drains. (Decision 101.)
//
// Two such senders make the queue grow slowly. So near the length at which it overflows, we yield:
// 30 % slower until half of it is gone.
//
// Pure; never allocates.
#pragma once
#include <cstdint>
#include <optional>
#include <utility>

#include "base/instant.h"

namespace ginnel::pace {

class Crowd {
 public:
  struct Answer {
    Nanoseconds trip{0};
    Nanoseconds queue{0};         // how much of it the packet has waited
    std::uint64_t delivered = 0;  // bytes that have arrived so far
    double link_loss = 0;         // the share that is lost at any rate
    bool is_app_limited = false;
    Nanoseconds queue_max{0};  // at which it overflows; 0 or less: we do not yield
  };

  // Of the best rate that a sender had lately: the rate to begin with.
  static constexpr double kFirstPart = 0.9;

  // True: this queue is longer than our own window makes it at `rate`.
  static bool is_foreign(Nanoseconds trip, Nanoseconds queue, double rate);

  // `rate`: in bytes per second, as all here.
  Crowd(Instant now, double rate, Nanoseconds trip);
  void handle(Instant now, const Answer& answer);

  // The queue is gone, or we have too little to send.
  bool is_over() const;
  // True once: we have yielded, and others have filled the queue all the same.
  bool take_yielded_in_vain() { return std::exchange(has_yielded_in_vain_, false); }
  double rate() const { return rate_; }
  double pacing_rate() const;
  std::size_t window() const;  // bytes

 private:
  enum class Stage : std::uint8_t { kFaster, kSlower, kEven, kYield };
  struct Mark {
    Instant at{};
    std::uint64_t delivered = 0;
  };
  void begin_cycle(Instant now, Nanoseconds trip);
  void slow_down(Instant now, Stage stage);
  void measure(Instant now, const Answer& answer);
  void yield(Instant now, const Answer& answer);

  double rate_;
  Instant answered_;
  Stage stage_ = Stage::kFaster;
  Nanoseconds trip_{0};  // when the cycle began
  Nanoseconds span_{0};  // of each stage
  Instant began_{};
  Instant slower_since_{};
  std::optional<Mark> first_;  // when the first packet of kFaster was answered
  bool is_measured_ = false;
  bool was_app_limited_ = false;
  Nanoseconds least_queue_{0};  // of this cycle
  int calm_cycles_ = 0;
  bool has_yielded_ = false;  // since the last measurement
  bool has_yielded_in_vain_ = false;
};

}  // namespace ginnel::pace

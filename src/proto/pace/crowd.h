// The rate on a path whose queue others fill. A sender that waits for that queue to go away gets
// next to nothing beside TCP, so here we aim at half of the path. (Decision 101.)
//
//   Crowd crowd(now, rate, round_trip);
//   crowd.handle(now, {...});                  // after each answer
//   ... send nothing for crowd.take_gap() ...
//   ... send at crowd.rate(), with at most crowd.window() under way, until crowd.is_over()
//
// The rate changes once in a cycle of about three round trips. First we make room (yield.h): if the
// queue is our own, or that of senders like us, it drains, and that is the end. If it stays, we
// measure our share (gap_probe.h, share_gauge.h), go to half, and keep that rate evenly.
//
// Pure; never allocates.
#pragma once
#include <cstdint>
#include <optional>
#include <utility>

#include "base/instant.h"
#include "proto/pace/gap_probe.h"
#include "proto/pace/share_gauge.h"
#include "proto/pace/yield.h"

namespace ginnel::pace {

class Crowd {
 public:
  struct Answer {
    Nanoseconds trip{0};
    Nanoseconds queue{0};         // how much of it the packet has waited
    std::uint64_t delivered = 0;  // bytes that have arrived so far
    double link_loss = 0;         // the share that is lost at any rate
    bool is_app_limited = false;
  };

  // Of the best rate that a sender had lately: the rate to begin with.
  static constexpr double kFirstPart = 0.85;

  // True: this queue is longer than our own window makes it at `rate`.
  static bool is_foreign(Nanoseconds trip, Nanoseconds queue, double rate);

  // `rate`: in bytes per second, as all here.
  Crowd(Instant now, double rate, Nanoseconds trip);
  void handle(Instant now, const Answer& answer);
  // The next packet of bulk must go so much later; mostly 0.
  Nanoseconds take_gap() { return std::exchange(gap_, 0ns); }

  // The queue is gone, or we have too little to send.
  bool is_over() const;
  // Our last gaps made no round trip shorter. So what looks like a queue may be a longer path.
  bool doubts_queue() const;
  double rate() const { return rate_; }
  std::size_t window() const;  // bytes

 private:
  struct Mark {
    Instant at{};
    std::uint64_t delivered = 0;
  };
  // We send evenly and see what arrives. A gap may follow.
  struct Cycle {
    Instant began{};
    Nanoseconds trip{0};  // then
    Nanoseconds span{0};  // about the same, but fit to measure a rate
    std::optional<Instant> even_until;
    std::optional<GapProbe> probe;
    std::optional<Mark> first;  // when its first packet was answered
    double arrived = 0;         // the rate since then
    Nanoseconds least_queue = Nanoseconds::max();
    Nanoseconds last_trip{0};  // smoothed, up to the gap
    Nanoseconds longest_trip{0};
    bool was_app_limited = false;
  };

  void begin_cycle(Instant now, Nanoseconds trip);
  void begin_gap(Instant now, const Answer& answer);
  bool measure(Instant now, const Answer& answer);
  void note_trip(Nanoseconds trip);
  void end_cycle(Instant now, const Answer& answer);
  void note_share(Instant now, double share);
  void note_calm(Instant now, bool is_calm);
  double rate_toward_aim() const;

  double rate_;
  Instant answered_;
  Cycle cycle_;
  Nanoseconds gap_{0};
  ShareGauge share_;
  int gaps_in_vain_;  // in a row
  Yield yield_;
  int calm_cycles_ = 0;
  Instant crowded_at_;  // there was a queue last
};

}  // namespace ginnel::pace

// What round trips say about a path: how long it is without a queue, and whether one stands on it.
//
//   gauge.note(now, round_trip);                // of each receipt
//   const auto round = gauge.end_round(now);    // once in a round trip
//   if (gauge.is_stale(now, 10s)) ... begin_renewal(now), send less for a moment, renew(now) ...
//
// Pure; never allocates.
#pragma once
#include <algorithm>
#include <optional>

#include "base/instant.h"

namespace ginnel::pace {

class QueueGauge {
 public:
  // More noise than this comes from the link, not from threads that sleep and wake.
  static constexpr Nanoseconds kHostNoise = 4ms;

  struct Round {
    std::optional<Nanoseconds> mean;  // of its round trips
    Nanoseconds shortest = Nanoseconds::max();
    bool had_queue = false;  // all the time
  };

  // `assumed`: the shortest round trip, until one is measured.
  explicit QueueGauge(Nanoseconds assumed) : shortest_(assumed) {}

  void note(Instant now, Nanoseconds trip);
  Round end_round(Instant now);
  // The path has this length from now on.
  void set_shortest(Instant now, Nanoseconds trip);
  // Less is sent between these two calls. The shortest of the last round trips is the path's then.
  void begin_renewal(Instant now) { tested_ = is_level(now) ? level_.trip : 0ns; }
  void renew(Instant now);

  Nanoseconds shortest() const { return shortest_; }
  // The path may be longer now: that round trip was last seen `holds` ago.
  bool is_stale(Instant now, Nanoseconds holds) const { return now - shortest_at_ > holds; }
  // What looks like a queue never changes. It may be a longer path, or the queue of a full window.
  // Not if a renewal has shown that this level is a queue: bbr keeps one, and takes more with each
  // pause of ours.
  bool is_level(Instant now) const;
  Nanoseconds last() const { return last_; }
  Nanoseconds smooth() const { return smooth_; }
  // How much two round trips in a row differ.
  Nanoseconds noise() const { return noise_; }
  // How much longer than the shortest one a round trip may be without a queue.
  Nanoseconds jitter() const;

  // How long a packet with this round trip has waited; below 0 if it has not.
  Nanoseconds queue_of(Nanoseconds trip) const { return trip - shortest_ - jitter(); }
  Nanoseconds queue() const { return queue_of(smooth_); }
  bool is_queue(Nanoseconds trip) const;
  bool has_queue() const { return is_queue(smooth_); }
  // It is about as long as it ever gets, so it may drop packets.
  bool may_overflow() const { return has_queue() && smooth_ > peak_ - queue_of(peak_) / 4; }

 private:
  // Rounds in a row whose round trips were too long, and all alike.
  struct Level {
    Nanoseconds trip{0};
    Instant since{};
    int rounds = 0;
  };

  Nanoseconds shortest_;
  bool is_known_ = false;
  Instant shortest_at_{};
  Nanoseconds last_{0};
  Nanoseconds smooth_{0};
  Nanoseconds peak_{0};  // of smooth_; it fades
  Nanoseconds noise_ = kHostNoise;
  Level level_;
  Nanoseconds tested_{0};  // the level of the last renewal, if it was no longer path

  // Of this round.
  Nanoseconds round_shortest_ = Nanoseconds::max();
  Nanoseconds round_sum_{0};
  int round_samples_ = 0;
};

}  // namespace ginnel::pace

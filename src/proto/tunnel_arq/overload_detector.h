// Detects that unpaced packets have a lasting backlog at the bottleneck, like the circuit breaker
// of RFC 8084. A key frame may overflow the queue there for a moment, but a flood does so all the
// time.
#pragma once
#include "base/instant.h"

namespace ginnel::tunnel_arq {

class OverloadDetector {
 public:
  void on_outcome(Instant now, bool is_lost);
  bool is_overloaded(Instant now) const { return now < overloaded_until_; }
  // Returns true once after an overload that should be tested again. Transfers that start together
  // cause heavy loss for a second or two, and then take the bandwidth that a paced flow gives up.
  // Its queue would never empty, although it is no flood.
  bool take_retry(Instant now);

 private:
  void end_interval(Instant now);

  Instant interval_end_{};
  int packets_ = 0, lost_ = 0;  // in this interval
  int lossy_intervals_ = 0;     // consecutive
  int score_ = 0;               // the same, weighted by their loss
  Instant overloaded_until_{};
  bool wants_retry_ = false;
  Instant next_retry_{};  // the earliest
};

}  // namespace ginnel::tunnel_arq

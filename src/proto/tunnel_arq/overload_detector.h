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

 private:
  Instant interval_end_{};
  int packets_ = 0, lost_ = 0;  // in this interval
  int lossy_intervals_ = 0;     // consecutive, weighted by their loss
  Instant overloaded_until_{};
};

}  // namespace ginnel::tunnel_arq

// Limits the window while the queue is long. When a radio link fades, BBR keeps the old bandwidth
// for ten round trips, which the growing queue stretches to many seconds. The latest delivery rate
// tells much sooner how little the link now carries.
#pragma once
#include <limits>

#include "proto/congestion/params.h"
#include "proto/recovery/sent_packet_tracker.h"

namespace ginnel::congestion {

class DelayCap {
 public:
  void on_ack(Instant now, const recovery::RateSample& sample, Nanoseconds min_rtt);
  // Infinite while there is no limit.
  double bytes() const { return bytes_; }

 private:
  static constexpr double kNone = std::numeric_limits<double>::infinity();

  double bytes_ = kNone;
  double futile_rounds_ = 0;  // since the queue was last short
  Instant suspended_until_{};
};

}  // namespace ginnel::congestion

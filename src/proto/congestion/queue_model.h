// Tells from RTT samples whether the bottleneck's queue is full, no matter who has filled it.
//
// Loss at a full queue is congestion, and other loss is random. The queue's size is unknown, but a
// queue that overflows holds the RTT at its recent maximum, so the model compares each sample with
// that and with the base RTT. A longer route gives the same picture; is_steady() tells them apart.
#pragma once
#include <optional>

#include "base/instant.h"
#include "proto/congestion/max_filter.h"

namespace ginnel::congestion {

class QueueModel {
 public:
  explicit QueueModel(std::optional<Nanoseconds> rtt)
      : base_rtt_(rtt.value_or(Nanoseconds::max())) {}

  void add(Instant now, Nanoseconds rtt);
  void on_round_start();
  // `inflight` is the sender's share of the path, in bytes.
  void on_congestion_event(double inflight);
  // Takes the latest sample as the base RTT.
  void reset_base(Instant now);

  // The RTT without any queue. Unlike BBR's min_rtt, it does not follow the queue of other flows.
  Nanoseconds base_rtt() const { return base_rtt_; }
  // Whether the RTT has not moved during the last several congestion events.
  bool is_steady() const { return steady_events_ > kParams.steady_events; }
  bool exceeds_jitter(Nanoseconds delay) const;
  // Where `rtt` lies between the base (0) and the recent maximum (1), at which an overflowing queue
  // holds it.
  double fill_level(Nanoseconds rtt) const;

 private:
  void update_base(Instant now);

  Nanoseconds base_rtt_;
  std::optional<Instant> period_start_;
  Nanoseconds period_min_rtt_ = Nanoseconds::max();
  Nanoseconds latest_rtt_{0};
  Nanoseconds round_min_rtt_ = Nanoseconds::max();
  // In seconds.
  MaxFilter max_rtt_;
  MaxFilter standing_rtt_;  // of each round's minimum
  double mean_rtt_ = 0;
  double jitter_ = 0;  // the mean difference between consecutive samples
  double steady_rtt_ = 0;
  double steady_events_ = 0;  // weighted, while mean_rtt_ has stayed near steady_rtt_
};

}  // namespace ginnel::congestion

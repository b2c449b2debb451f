#include "proto/congestion/queue_model.h"

#include <cmath>
#include <utility>

namespace ginnel::congestion {

void QueueModel::add(Instant now, Nanoseconds rtt) {
  if (const Nanoseconds previous = std::exchange(latest_rtt_, rtt); previous > 0ns)
    jitter_ = std::lerp(jitter_, std::abs(to_seconds(rtt - previous)), kParams.jitter_gain);
  max_rtt_.add(to_seconds(rtt));
  mean_rtt_ = std::lerp(mean_rtt_, to_seconds(rtt), kParams.jitter_gain);
  const double noise = std::max(jitter_, to_seconds(kParams.steady_range_min));
  if (std::abs(mean_rtt_ - steady_rtt_) > noise) {
    steady_rtt_ = mean_rtt_;
    steady_events_ = 0;
  }
  if (!base_rtt_stamp_) base_rtt_stamp_ = now;
  if (rtt < base_rtt_) reset_base(now);
}

void QueueModel::reset_base(Instant now) {
  base_rtt_ = latest_rtt_;
  base_rtt_stamp_ = now;
}

bool QueueModel::is_base_stale(Instant now) const {
  return now - base_rtt_stamp_.value_or(now) > kParams.base_rtt_filter_len;
}

bool QueueModel::exceeds_jitter(Nanoseconds delay) const {
  return to_seconds(delay) > kParams.jitter_margin * jitter_;
}

double QueueModel::fill_level(Nanoseconds rtt) const {
  const double range = max_rtt_.get() - to_seconds(base_rtt_);
  return range > 0 ? to_seconds(rtt - base_rtt_) / range : 0;
}

}  // namespace ginnel::congestion

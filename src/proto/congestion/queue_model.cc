#include "proto/congestion/queue_model.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace ginnel::congestion {

void QueueModel::add(Instant now, Nanoseconds rtt) {
  if (const Nanoseconds previous = std::exchange(latest_rtt_, rtt); previous > 0ns)
    jitter_ = std::lerp(jitter_, std::abs(to_seconds(rtt - previous)), kParams.jitter_gain);
  max_rtt_.add(to_seconds(rtt));
  round_min_rtt_ = std::min(round_min_rtt_, rtt);
  mean_rtt_ = std::lerp(mean_rtt_, to_seconds(rtt), kParams.jitter_gain);
  const double noise = std::max(jitter_, to_seconds(kParams.steady_range_min));
  if (std::abs(mean_rtt_ - steady_rtt_) > noise) {
    steady_rtt_ = mean_rtt_;
    steady_events_ = 0;
  }
  update_base(now);
}

void QueueModel::on_round_start() {
  max_rtt_.advance();
  standing_rtt_.advance();
  const Nanoseconds rtt = std::exchange(round_min_rtt_, Nanoseconds::max());
  if (rtt != Nanoseconds::max()) standing_rtt_.add(to_seconds(rtt));
}

// One of many senders yields only a packet or two, which the others take up at once. A steady RTT
// then says little about the route.
void QueueModel::on_congestion_event(double inflight) {
  steady_events_ += std::min(inflight / kParams.steady_inflight, 1.);
}

// As in LEDBAT (RFC 6817 section 2.4.2), an old base gives way to the minimum of a whole period.
// A single sample could include the queue of other flows, which would then be hidden.
void QueueModel::update_base(Instant now) {
  if (!period_start_) period_start_ = now;
  base_rtt_ = std::min(base_rtt_, latest_rtt_);
  period_min_rtt_ = std::min(period_min_rtt_, latest_rtt_);
  if (now - *period_start_ < kParams.base_rtt_period) return;
  base_rtt_ = std::exchange(period_min_rtt_, latest_rtt_);
  period_start_ = now;
}

void QueueModel::reset_base(Instant now) {
  base_rtt_ = period_min_rtt_ = latest_rtt_;
  period_start_ = now;
}

bool QueueModel::exceeds_jitter(Nanoseconds delay) const {
  return to_seconds(delay) > kParams.jitter_margin * jitter_;
}

double QueueModel::fill_level(Nanoseconds rtt) const {
  const double base = to_seconds(base_rtt_);
  double range = max_rtt_.get() - base;
  // A host or radio that pauses yields a few samples far above a full queue, which would then look
  // half empty. A queue that has stood for a whole round is immune to those, so it caps the range.
  const double standing = standing_rtt_.get() - base;
  if (standing > kParams.standing_queue_min * base)
    range = std::min(range, kParams.peak_queue_ratio * standing);
  return range > 0 ? to_seconds(rtt - base_rtt_) / range : 0;
}

}  // namespace ginnel::congestion

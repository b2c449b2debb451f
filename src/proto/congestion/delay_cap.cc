#include "proto/congestion/delay_cap.h"

#include <algorithm>

namespace ginnel::congestion {

void DelayCap::on_ack(Instant now, const recovery::RateSample& sample, Nanoseconds min_rtt) {
  if (!sample.rtt || now < suspended_until_) return;
  const Nanoseconds target = min_rtt + kParams.delay_cap_queue;
  // A queue that stays long despite the cap belongs to other flows. CUBIC in a deep queue would
  // take whatever this sender yields, until it starves.
  const bool is_futile = *sample.rtt > target * kParams.delay_cap_futile_ratio;
  futile_rounds_ = is_futile ? futile_rounds_ + sample.is_round_start : 0;
  if (futile_rounds_ >= kParams.delay_cap_futile_rounds) {
    *this = {};
    suspended_until_ = now + kParams.delay_cap_suspension;
  } else if (*sample.rtt <= target) {
    bytes_ = kNone;
  } else if (sample.rate > 0) {
    bytes_ = std::max(sample.rate * to_seconds(target), kParams.delay_cap_min);
  }
}

}  // namespace ginnel::congestion

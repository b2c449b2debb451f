#include "proto/congestion/delay_cap.h"

#include <algorithm>

namespace ginnel::congestion {

void DelayCap::on_ack(Instant now, const recovery::RateSample& sample, Nanoseconds min_rtt) {
  if (!sample.rtt || now < suspended_until_) return;
  const Nanoseconds target = min_rtt + kParams.delay_cap_queue;
  // A delay that stays despite the cap is due to other flows or a longer route. Each such round
  // lowers the rate by the ratio of the RTT to the target, until the path starves. Even a small
  // excess adds up, so it counts as a part of a round.
  const double excess = to_seconds(*sample.rtt) / to_seconds(target) - 1;
  if (excess <= 0) {
    futile_rounds_ = 0;
  } else if (sample.is_round_start) {
    futile_rounds_ += std::min(excess / (kParams.delay_cap_futile_ratio - 1), 1.);
  }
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

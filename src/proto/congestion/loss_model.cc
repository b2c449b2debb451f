#include "proto/congestion/loss_model.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "proto/congestion/params.h"

namespace ginnel::congestion {

void RandomLossEstimator::add(bool is_lost, bool was_slow) {
  // The gap before the first slow packet was still that of the higher rate.
  if (std::exchange(was_last_slow_, was_slow) && was_slow) batch_.add(is_lost);
}

void RandomLossEstimator::on_round_end() {
  if (batch_.packets < kParams.loss_sample_packets) return;
  const auto [packets, lost] = std::exchange(batch_, {});
  const double sample = std::min(lost / packets, kParams.random_loss_max);
  rate_ = std::lerp(rate_.value_or(sample), sample, kParams.random_loss_gain);
}

bool PolicerDetector::on_round_end(double random_loss) {
  if (interval_.packets < kParams.loss_sample_packets) return false;
  const double expected = interval_.packets * random_loss;
  const double excess = interval_.lost - expected - interval_.packets * kParams.loss_thresh;
  // The interval grows until the excess is either gone or significant.
  if (excess > 0 && excess < kParams.excess_loss_sigmas * std::sqrt(expected)) return false;
  interval_ = {};
  lossy_intervals_ = excess > 0 ? lossy_intervals_ + 1 : 0;
  return lossy_intervals_ > 0 && lossy_intervals_ % kParams.policer_intervals == 0;
}

}  // namespace ginnel::congestion

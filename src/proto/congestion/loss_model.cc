#include "proto/congestion/loss_model.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "proto/congestion/params.h"

namespace ginnel::congestion {

void RandomLossEstimator::add(const Packet& packet) {
  quiet_.add(packet.is_lost);
  if (!packet.was_queue_full) {
    with_room_.add(packet.is_lost);
    rtt_with_room_ += (packet.rtt - rtt_with_room_) / std::lround(with_room_.packets);
  }
  // Halving both counts keeps the rate, and lets old packets fade.
  if (with_room_.packets >= 2 * kParams.loss_memory)
    with_room_ = {with_room_.packets / 2, with_room_.lost / 2};
  // The gap before the first slow packet was still that of the higher rate.
  if (!std::exchange(was_last_slow_, packet.was_slow) || !packet.was_slow) return;
  slow_.add(packet.is_lost);
  slow_overflows_ += packet.is_lost && packet.was_queue_full;
}

void RandomLossEstimator::on_round_end(Instant now) {
  check_overestimate();
  if (slow_.packets < kParams.loss_sample_packets) return;
  const LossCount batch = std::exchange(slow_, {});
  const bool was_queue_full = std::exchange(slow_overflows_, 0) > batch.lost / 2;
  const Nanoseconds elapsed = now - std::exchange(updated_at_, now);
  double sample = std::min(batch.rate(), kParams.random_loss_max);
  // Jitter can look like a full queue, but then the other packets are lost just as often.
  if (was_queue_full) sample = std::min(sample, std::max(rate_.value_or(0), rate_with_room()));
  const double gain = std::min(to_seconds(elapsed) / to_seconds(kParams.random_loss_memory),
                               kParams.random_loss_gain);
  rate_ = std::lerp(rate_.value_or(sample), sample, gain);
}

double RandomLossEstimator::proven_rate() const {
  return with_room_.lost / (with_room_.packets + kParams.clean_prior);
}

bool RandomLossEstimator::is_clean() const {
  return with_room_.packets > kParams.clean_packets_min && rate_with_room() < kParams.loss_thresh;
}

// The loss at any sending rate is an upper bound on the random loss.
void RandomLossEstimator::check_overestimate() {
  const double expected = quiet_.packets * rate_.value_or(0);
  if (quiet_.lost < expected / 2) {
    const double sigma = std::sqrt(expected * (1 - *rate_));
    if (expected - quiet_.lost < kParams.excess_loss_sigmas * sigma) return;
    rate_ = (quiet_.lost + sigma) / quiet_.packets;
  }
  quiet_ = {};
}

bool PolicerDetector::on_round_end(double random_loss) {
  if (interval_.packets < kParams.loss_sample_packets) return false;
  const double expected = interval_.packets * random_loss;
  const double excess = interval_.lost - expected - interval_.packets * kParams.loss_thresh;
  // The interval grows until the excess is either gone or significant.
  if (excess > 0 && excess < kParams.excess_loss_sigmas * std::sqrt(expected)) return false;
  last_loss_ = std::exchange(interval_, {}).rate();
  lossy_intervals_ = excess > 0 ? lossy_intervals_ + 1 : 0;
  return lossy_intervals_ > 0 && lossy_intervals_ % kParams.policer_intervals == 0;
}

}  // namespace ginnel::congestion

#include "proto/congestion/bbr.h"

#include <cmath>
#include <utility>

#include "proto/recovery/received_packet_tracker.h"

namespace ginnel::congestion {

std::uint8_t Bbr::mark() const { return pacing_gain() < 1; }

void Bbr::on_outcome(const recovery::PacketOutcome& outcome) {
  random_loss_.add(outcome.is_lost, outcome.mark != 0);
  policer_.add(outcome.is_lost);
}

void Bbr::on_ack(Instant now, const recovery::RateSample& sample, std::size_t in_flight) {
  const auto acked = static_cast<double>(sample.newly_acked);
  rounds_in_state_ += sample.is_round_start;
  // Deviation: TCP in the tunnel stalls whenever the path drops its bursts, so it can look
  // app-limited while it overloads the path. A queue or excess loss shows that the path is the
  // limit.
  const bool is_congested =
      policer_.was_last_interval_lossy() || sample.rtt > round_time() * kParams.probe_up_gain;
  is_app_limited_ =
      sample.is_app_limited && !(is_congested && sample.rate * to_seconds(round_time()) >
                                                     kParams.min_pipe_cwnd * (1 - sample.loss));
  if (sample.rtt) update_min_rtt(now, *sample.rtt, static_cast<double>(in_flight));
  update_max_bw(now, sample);
  update_ack_aggregation(now, acked);
  if (state_ == State::kStartup && sample.is_round_start && !is_app_limited_)
    check_full_bw_reached(now);
  update_state(now, static_cast<double>(in_flight));
  update_cwnd(acked);
}

void Bbr::update_max_bw(Instant now, const recovery::RateSample& sample) {
  if (sample.rate <= 0) return;
  if (sample.is_round_start) random_loss_.on_round_end();
  // Deviation: packets lost at random count as delivered. They use the bottleneck too, so pacing at
  // the delivery rate would pay for the loss twice. The maximum filter already picks the luckiest
  // round, which at a low rate has no loss at all.
  const double loss = random_loss_.rate().value_or(0);
  const double luck =
      kParams.max_filter_sigmas * std::sqrt(loss * (1 - loss) * Params::kPacketBytes / inflight(1));
  const double bw = sample.rate / (1 - std::clamp(loss - luck, 0., sample.loss));
  if (sample.is_round_start && !is_app_limited_ && state_ != State::kProbeRtt &&
      now >= policed_until_) {
    max_bw_.advance();
    extra_acked_.advance();
  }
  // Deviation: the burst that a policer admits would otherwise keep max_bw above its rate. If the
  // loss was random after all, the slow packets that follow correct its estimate.
  if (sample.is_round_start && policer_.on_round_end(random_loss_.rate().value_or(0)) &&
      full_bw_reached_) {
    max_bw_ = {};
    max_bw_.add(std::max(bw, bw_latest_));
    policed_until_ = now + kParams.policer_probe_wait;
    if (state_ != State::kProbeRtt) enter(now, State::kProbeBwDown);
  }
  max_bw_.add(bw);
  bw_latest_ = sample.is_round_start ? bw : std::max(bw_latest_, bw);
}

void Bbr::update_ack_aggregation(Instant now, double acked) {
  const double expected = max_bw_.get() * to_seconds(now - std::exchange(last_ack_at_, now));
  acked_surplus_ = std::max(acked_surplus_ - expected, 0.) + acked;
  extra_acked_.add(std::min(acked_surplus_, cwnd_));
}

void Bbr::check_full_bw_reached(Instant now) {
  if (max_bw_.get() >= full_bw_ * kParams.full_bw_growth) {
    full_bw_ = max_bw_.get();
    full_bw_count_ = 0;
  } else if (++full_bw_count_ >= kParams.full_bw_rounds) {
    full_bw_reached_ = true;
    enter(now, State::kDrain);
  }
}

void Bbr::update_min_rtt(Instant now, Nanoseconds rtt, double in_flight) {
  if (!min_rtt_stamp_) min_rtt_stamp_ = now;
  const bool is_expired = now - *min_rtt_stamp_ > kParams.min_rtt_filter_len;
  if (min_rtt_ && rtt >= *min_rtt_ && !is_expired) return;
  if (is_expired && in_flight > 0) {
    probe_rtt_cwnd_ = inflight(kParams.probe_rtt_cwnd_gain);
    enter(now, State::kProbeRtt);
  }
  min_rtt_ = rtt;
  min_rtt_stamp_ = now;
}

void Bbr::update_state(Instant now, double in_flight) {
  const Nanoseconds elapsed = now - state_since_;
  const bool is_drained = in_flight <= inflight(1) || rounds_in_state_ > kParams.drain_rounds_max;
  switch (state_) {
    case State::kStartup: return;
    case State::kDrain:
      if (is_drained) enter(now, State::kProbeBwCruise);
      return;
    case State::kProbeBwCruise:
      if (elapsed < kParams.cruise_rounds * round_time() || now < policed_until_) return;
      return enter(now, State::kProbeBwUp);
    case State::kProbeBwUp:
      if (elapsed >= round_time() &&
          (in_flight >= inflight(kParams.probe_up_gain) || rounds_in_state_ > 1))
        enter(now, State::kProbeBwDown);
      return;
    case State::kProbeBwDown:
      if (elapsed >= round_time() && is_drained) finish_probe(now);
      return;
    case State::kProbeRtt:
      if (in_flight > probe_rtt_cwnd_ + kParams.urgent_bytes) return enter(now, State::kProbeRtt);
      if (elapsed < kParams.probe_rtt_duration || rounds_in_state_ == 0) return;
      min_rtt_stamp_ = now;
      return enter(now, full_bw_reached_ ? State::kProbeBwCruise : State::kStartup);
  }
}

// Deviation: a successful probe is repeated at once, and several lead back to Startup. A path
// outlives its connections, so it cannot count on a new one to find a much higher bandwidth.
void Bbr::finish_probe(Instant now) {
  const bool has_grown = now >= policed_until_ && max_bw_.get() >= full_bw_ * kParams.probe_growth;
  successful_probes_ = has_grown ? successful_probes_ + 1 : 0;
  if (successful_probes_ < kParams.probes_before_startup)
    return enter(now, has_grown ? State::kProbeBwUp : State::kProbeBwCruise);
  successful_probes_ = full_bw_count_ = 0;
  full_bw_reached_ = false;
  enter(now, State::kStartup);
}

void Bbr::update_cwnd(double acked) {
  const double extra_acked =
      std::min(extra_acked_.get(), max_bw_.get() * to_seconds(kParams.extra_acked_max));
  const double target =
      inflight(full_bw_reached_ ? kParams.cwnd_gain : kParams.startup_gain) + extra_acked;
  cwnd_ = std::min(cwnd_ + acked, full_bw_reached_ ? target : std::max(target, cwnd_));
}

void Bbr::enter(Instant now, State state) {
  state_ = state;
  state_since_ = now;
  rounds_in_state_ = 0;
  if (state == State::kProbeBwUp) full_bw_ = max_bw_.get();
}

double Bbr::pacing_gain() const {
  switch (state_) {
    case State::kStartup: return kParams.startup_gain;
    case State::kDrain: return kParams.drain_pacing_gain;
    case State::kProbeBwUp: return kParams.probe_up_gain;
    case State::kProbeBwDown: return kParams.probe_down_gain;
    case State::kProbeBwCruise: return last_ack_at_ < policed_until_ ? kParams.policed_gain : 1;
    case State::kProbeRtt: break;
  }
  return 1;
}

// RTT samples exclude the peer's ACK delay, which dominates on a LAN.
Nanoseconds Bbr::round_time() const {
  return min_rtt_.value_or(recovery::RttEstimator::kInitialRtt) +
         recovery::ReceivedPacketTracker::kMaxAckDelay;
}

double Bbr::inflight(double gain) const {
  return std::max(gain * max_bw_.get() * to_seconds(round_time()), kParams.min_pipe_cwnd);
}

double Bbr::pacing_rate() const {
  const double initial_bw =
      full_bw_reached_ ? 0 : std::min(cwnd_, kParams.initial_cwnd) / to_seconds(round_time());
  return std::max(pacing_gain() * std::max(max_bw_.get(), initial_bw) * (1 - kParams.pacing_margin),
                  kParams.pacing_rate_min);
}

std::size_t Bbr::cwnd() const {
  // Forged ACKs must not make the conversion overflow.
  return static_cast<std::size_t>(
      std::min(cwnd_, state_ == State::kProbeRtt ? probe_rtt_cwnd_ : INT32_MAX));
}

}  // namespace ginnel::congestion

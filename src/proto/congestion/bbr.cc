#include "proto/congestion/bbr.h"

#include <cmath>
#include <utility>

#include "proto/recovery/received_packet_tracker.h"

namespace ginnel::congestion {

// Marks the packets that are sent below the estimated bandwidth. Our own rate cannot explain their
// loss, so they measure the random loss.
std::uint8_t Bbr::mark() const { return pacing_gain() < 1 || state_ == State::kProbeRtt; }

void Bbr::on_rtt_sample(Instant now, const recovery::RateSample& sample) {
  previous_rtt_ = std::exchange(latest_rtt_, *sample.rtt);
  const bool is_new_base = latest_rtt_ < queue_.base_rtt();
  if (sample.is_round_start) queue_.on_round_start();
  queue_.add(now, latest_rtt_);
  // A sender that starts behind a full queue takes the drops for random loss, until it sees a lower
  // RTT. Jitter yields a lower one now and then too, but does not keep the mean near the maximum.
  if (!is_new_base) return;
  const Nanoseconds rtt = random_loss_.rtt_with_room();
  if (is_queue_full(rtt) && queue_.fill_level(rtt) > kParams.hidden_queue_ratio) random_loss_ = {};
}

void Bbr::on_outcome(const recovery::PacketOutcome& outcome) {
  // A lost packet has no RTT of its own. It was sent between the last two samples, and the queue
  // may have filled or drained in that time.
  if (is_queue_full(std::max(latest_rtt_, previous_rtt_)))
    last_at_full_queue_ = std::max(last_at_full_queue_, outcome.number);
  // The last drops of a burst are detected only after the queue has drained.
  const bool was_queue_full = outcome.number <= last_at_full_queue_;
  random_loss_.add({.is_lost = outcome.is_lost,
                    .was_slow = outcome.mark != 0,
                    .was_queue_full = was_queue_full,
                    .rtt = latest_rtt_});
  policer_.add(outcome.is_lost);
  // Startup overfills the queue on purpose and Drain empties it, so their losses set no limit.
  if (was_queue_full && state_ != State::kStartup && state_ != State::kDrain)
    inflight_hi_.add(outcome.is_lost, random_loss_.proven_rate());
}

void Bbr::on_ack(Instant now, const recovery::RateSample& sample, std::size_t in_flight) {
  const auto acked = static_cast<double>(sample.newly_acked);
  rounds_in_state_ += sample.is_round_start;
  // Deviation: TCP in the tunnel stalls whenever the path drops its bursts, so it can look
  // app-limited while it overloads the path. A queue or unusual loss shows that the path is the
  // limit.
  const bool is_queued = sample.rtt > round_time() * kParams.probe_up_gain &&
                         queue_.exceeds_jitter(*sample.rtt - round_time());
  const bool is_congested = has_unusual_loss() || is_queued;
  is_app_limited_ =
      sample.is_app_limited && !(is_congested && sample.rate * to_seconds(round_time()) >
                                                     kParams.min_pipe_cwnd * (1 - sample.loss));
  if (sample.is_round_start)
    app_limited_flight_ = is_app_limited_ ? static_cast<double>(in_flight) + acked : 0;
  if (sample.rtt) update_min_rtt(now, sample, static_cast<double>(in_flight));
  update_inflight_hi(now, sample, static_cast<double>(in_flight));
  update_max_bw(now, sample);
  update_ack_aggregation(now, acked);
  if (state_ == State::kStartup && sample.is_round_start && !is_app_limited_)
    check_full_bw_reached(now, sample.loss);
  update_state(now, static_cast<double>(in_flight));
  update_cwnd(acked);
}

void Bbr::update_inflight_hi(Instant now, const recovery::RateSample& sample, double in_flight) {
  const auto acked = static_cast<double>(sample.newly_acked);
  inflight_hi_.on_ack(now, acked);
  if (!inflight_hi_.take_congestion_event(now, latest_rtt_)) return;
  // What an app-limited sender has in flight is no measure of its share, so it sets no limit. It
  // still lowers an existing one, because under congestion the inner TCP often stalls.
  if (is_app_limited_ && !inflight_hi_.is_set()) return;
  queue_.on_congestion_event(in_flight + acked);
  // A queue shrinks when its senders yield. If the RTT does not move, the route has become longer,
  // and the loss is random. Heavy loss is more likely due to senders that have yet to yield.
  if (queue_.is_steady() && policer_.last_loss() < kParams.heavy_loss_thresh) {
    accept_new_route(now);
    // The needless reductions have dragged max_bw down, so it is measured again, as on any new path
    // (RFC 9000 section 9.4).
    full_bw_ = 0;
    return enter_startup(now);
  }
  const double base_bdp = max_bw_.get() * to_seconds(queue_.base_rtt());
  // Deviation: a competitor that ignores loss, such as BBRv1, would push the limit down to a few
  // packets. A transfer therefore keeps a part of what it had before the congestion began. One that
  // has always lost packets started during the congestion, and took its bandwidth from others.
  const double floor = random_loss_.is_clean() ? kParams.retained_bdp * base_bdp : 0;
  const double before_loss = (in_flight + acked) * (1 + sample.loss);
  inflight_hi_.reduce(now, {.inflight = before_loss, .bdp = base_bdp, .floor = floor});
}

// What was learned about the old route's delay, queue and loss does not apply to the new one.
void Bbr::accept_new_route(Instant now) {
  // With the old min_rtt, the window would be less than the new route's BDP. The delivery rate
  // would then stay below max_bw, and max_bw and the window would shrink each other.
  min_rtt_ = latest_rtt_;
  min_rtt_stamp_ = now;
  queue_.reset_base(now);
  // A loss that is detected late must not set inflight_hi again. Only packets that meet a full
  // queue can lift that limit early, and there will be none.
  last_at_full_queue_ = 0;
  inflight_hi_ = {};
  random_loss_ = {};
}

void Bbr::update_max_bw(Instant now, const recovery::RateSample& sample) {
  if (sample.rate <= 0) return;
  if (sample.is_round_start) random_loss_.on_round_end(now);
  // Deviation: packets lost at random count as delivered. They use the bottleneck too, so pacing at
  // the delivery rate would pay for the loss twice. The maximum filter already picks the luckiest
  // round, which at a low rate has no loss at all.
  const double loss = random_loss_.rate().value_or(0);
  const double luck =
      kParams.max_filter_sigmas * std::sqrt(loss * (1 - loss) * Params::kPacketBytes / inflight(1));
  const double bw = sample.rate / (1 - std::clamp(loss - luck, 0., sample.loss));
  // A round in which the sender held back says nothing against max_bw, and must not age it.
  if (sample.is_round_start && !is_app_limited_ && state_ != State::kProbeRtt &&
      now >= policed_until_) {
    max_bw_.advance();
    extra_acked_.advance();
  }
  max_bw_.add(bw);
  bw_latest_ = std::max(bw_latest_, bw);
  if (!sample.is_round_start) return;
  bw_previous_ = std::exchange(bw_latest_, bw);
  if (policer_.on_round_end(loss) && full_bw_reached_) handle_excess_loss(now, loss);
}

// Loss that continues after we have yielded is probably random, or due to a flow that ignores loss.
// Yielding again each time would starve the path.
void Bbr::handle_excess_loss(Instant now, double random_loss) {
  // Real-time packets count as lost but not as delivered, and a lower rate would not slow them.
  if (is_app_limited_ && bw_previous_ * to_seconds(round_time()) < kParams.drained_cwnd) return;
  const bool is_heavy = policer_.last_loss() > random_loss + kParams.heavy_loss_thresh;
  if (now >= policed_until_ || is_heavy || !has_queue()) back_off(now, bw_previous_);
}

// Deviation: the burst that a policer admits would otherwise keep max_bw above its rate. If the
// loss was random after all, the slow packets that follow correct its estimate.
void Bbr::back_off(Instant now, double bw) {
  // Without a queue, a rate far below what the loss explains means that little was sent. For an
  // app-limited sender, what looks like a queue may be one late ACK.
  if (!has_queue() || is_app_limited_)
    bw = std::max(bw, kParams.beta * max_bw_.get() * (1 - policer_.last_loss()));
  max_bw_ = {};
  max_bw_.add(bw);
  successful_probes_ = 0;
  if (state_ != State::kProbeRtt) enter(now, State::kBackoff);

  // As in Linux, it takes two similar rates to tell a policer from a passing fade.
  const bool is_same_rate =
      std::abs(bw - std::exchange(policed_bw_, bw)) < kParams.policer_bw_ratio * bw;
  if (now < policed_until_) return;
  const Nanoseconds wait = kParams.policer_probe_wait;
  policed_until_ =
      now + (is_same_rate ? wait : std::min(wait, kParams.cruise_rounds * round_time()));
}

void Bbr::update_ack_aggregation(Instant now, double acked) {
  const double expected = max_bw_.get() * to_seconds(now - std::exchange(last_ack_at_, now));
  acked_surplus_ = std::max(acked_surplus_ - expected, 0.) + acked;
  extra_acked_.add(std::min(acked_surplus_, cwnd_));
}

void Bbr::check_full_bw_reached(Instant now, double loss) {
  if (max_bw_.get() >= full_bw_ * kParams.full_bw_growth) {
    full_bw_ = max_bw_.get();
    full_bw_count_ = 0;
  } else if (high_rtt_rounds_ == 0) {  // otherwise the window is the limit
    ++full_bw_count_;
  }
  const double random_loss = random_loss_.rate().value_or(kParams.heavy_loss_thresh);
  // A flight that was almost entirely lost, to an old queue or a lower MTU, measured nothing.
  const bool is_flooding = bdp() > kParams.min_pipe_cwnd && policer_.was_last_interval_lossy() &&
                           loss > random_loss + kParams.heavy_loss_thresh;
  if (full_bw_count_ < kParams.full_bw_rounds && !is_flooding) return;
  full_bw_reached_ = true;
  // Deviation: Drain would keep an inherited queue, because every RTT sample so far includes it.
  if (inherits_queue_ || may_have_hidden_queue()) return enter_probe_rtt(now);
  enter(now, State::kDrain);
}

void Bbr::update_min_rtt(Instant now, const recovery::RateSample& sample, double in_flight) {
  // An app-limited sample near the minimum confirms it, and spares the next transfer a ProbeRTT.
  if (!min_rtt_stamp_ || (is_app_limited_ && latest_rtt_ <= round_time())) min_rtt_stamp_ = now;
  // Deviation: min_rtt expires early if the RTT is more than our own window explains. After a route
  // change or behind another flow's queue, max_bw and the window would shrink each other.
  high_rtt_rounds_ += sample.is_round_start;
  // A window that is small because of inflight_hi says nothing about min_rtt.
  const double window =
      inflight_hi_.is_set() ? std::max(cwnd_, inflight(kParams.cwnd_gain)) : cwnd_;
  if (max_bw_.get() * to_seconds(latest_rtt_) <= kParams.full_bw_growth * window ||
      sample.is_app_limited || state_ == State::kProbeRtt) {
    high_rtt_since_ = now;
    high_rtt_rounds_ = 0;
  }
  const bool has_jumped = high_rtt_rounds_ >= kParams.stale_rtt_rounds &&
                          now - high_rtt_since_ > kParams.stale_rtt_time;
  const bool is_expired = has_jumped || now - *min_rtt_stamp_ > kParams.min_rtt_filter_len;
  if (min_rtt_ && latest_rtt_ >= *min_rtt_ && !is_expired) return;
  // Deviation: an app-limited sender has no queue to drain, so it skips ProbeRTT and waits for a
  // low sample. A high one may be due to its own unmanaged packets.
  if (min_rtt_ && is_app_limited_ && latest_rtt_ > round_time()) return;
  // Deviation: several senders that overload a queue can only drain it together. A new minimum
  // means that another one has begun.
  const bool may_probe = full_bw_reached_ && state_ != State::kProbeRtt &&
                         now - *min_rtt_stamp_ >= kParams.probe_rtt_gap_min;
  const bool joins_probe = may_probe && may_have_hidden_queue();
  if ((is_expired || joins_probe) && in_flight > 0 && !is_app_limited_) enter_probe_rtt(now);
  // After a jump, what looked like an overflowing queue may be a longer route with random loss.
  if (has_jumped) accept_new_route(now);
  min_rtt_ = latest_rtt_;
  min_rtt_stamp_ = now;
}

void Bbr::update_state(Instant now, double in_flight) {
  const Nanoseconds elapsed = now - state_since_;
  // Deviation: with a queue or jitter, a phase of min_rtt would end before its effect is measured.
  const bool is_full_length = elapsed >= std::max(round_time(), latest_rtt_);
  const bool is_drained = in_flight <= std::max(bdp(), kParams.drained_cwnd);
  switch (state_) {
    case State::kStartup: return;
    case State::kDrain:
      if (is_drained || rounds_in_state_ > kParams.drain_rounds_max)
        enter(now, State::kProbeBwCruise);
      return;
    case State::kProbeBwCruise:
      if (elapsed < kParams.cruise_rounds * round_time() || now < policed_until_) return;
      return enter(now, State::kProbeBwUp);
    case State::kProbeBwUp:
      if (is_full_length && (in_flight >= inflight(kParams.probe_up_gain) || rounds_in_state_ > 1))
        enter(now, State::kProbeBwDown);
      return;
    case State::kProbeBwDown:
    case State::kBackoff:
      if (!is_full_length || to_seconds(elapsed) * pacing_rate() < kParams.probe_down_bytes) return;
      if (is_drained || rounds_in_state_ > kParams.drain_rounds_max) finish_probe(now);
      return;
    case State::kProbeRtt:
      // The duration counts from when the flight has drained, so entering again restarts it.
      if (in_flight > probe_rtt_cwnd_ + kParams.urgent_bytes) return enter(now, State::kProbeRtt);
      if (elapsed < kParams.probe_rtt_duration || rounds_in_state_ == 0) return;
      min_rtt_stamp_ = now;
      return enter(now, full_bw_reached_ ? State::kProbeBwCruise : State::kStartup);
  }
}

// Deviation: a successful probe is repeated at once, and several lead back to Startup. A path
// outlives its connections, so it cannot count on a new one to find a much higher bandwidth.
void Bbr::finish_probe(Instant now) {
  const bool has_grown =
      state_ != State::kBackoff && max_bw_.get() >= full_bw_ * kParams.probe_growth;
  successful_probes_ = has_grown ? successful_probes_ + 1 : 0;
  // On a congested path, the gain came at the expense of other flows.
  const bool is_congested = has_queue() || now < policed_until_ + kParams.policer_probe_wait;
  if (successful_probes_ < kParams.probes_before_startup || is_congested)
    return enter(now, has_grown ? State::kProbeBwUp : State::kProbeBwCruise);
  enter_startup(now);
}

void Bbr::update_cwnd(double acked) {
  const double extra_acked =
      std::min(extra_acked_.get(), max_bw_.get() * to_seconds(kParams.extra_acked_max));
  const double target =
      inflight(full_bw_reached_ ? kParams.cwnd_gain : kParams.startup_gain) + extra_acked;
  cwnd_ = std::min(cwnd_ + acked, full_bw_reached_ ? target : std::max(target, cwnd_));
  cwnd_ = std::min(cwnd_, inflight_hi_.bytes());
}

void Bbr::enter(Instant now, State state) {
  state_ = state;
  state_since_ = now;
  rounds_in_state_ = 0;
  if (state == State::kProbeBwUp) full_bw_ = max_bw_.get();
}

void Bbr::enter_startup(Instant now) {
  successful_probes_ = full_bw_count_ = 0;
  full_bw_reached_ = false;
  enter(now, State::kStartup);
}

void Bbr::enter_probe_rtt(Instant now) {
  inherits_queue_ = false;
  // The link may have slowed down since Startup measured max_bw. Together with the higher min_rtt,
  // that would flood it for many long rounds, so Startup begins again.
  if (!full_bw_reached_) {
    max_bw_ = {};
    full_bw_ = 0;
    full_bw_count_ = 0;
    cwnd_ = std::min(cwnd_, kParams.initial_cwnd);
  }
  // A window based on max_bw would not drain the queue if the bandwidth has just fallen.
  const double recent_bdp = recent_bw() * to_seconds(round_time());
  const double gain = has_queue() ? kParams.probe_rtt_queued_gain : kParams.probe_rtt_cwnd_gain;
  probe_rtt_cwnd_ = std::max(gain * recent_bdp, kParams.drained_cwnd);
  if (may_have_hidden_queue()) probe_rtt_cwnd_ = kParams.drained_cwnd;
  enter(now, State::kProbeRtt);
}

// A queue that other flows have kept full from the start looks like a longer path with heavy loss.
bool Bbr::may_have_hidden_queue() const {
  return random_loss_.rate_with_room() > kParams.hidden_queue_loss;
}

// Excess loss is not enough, because the random loss is first measured after Startup.
bool Bbr::has_unusual_loss() const {
  const double usual = 2 * random_loss_.rate_with_room() + kParams.loss_thresh;
  return policer_.was_last_interval_lossy() &&
         policer_.last_loss() > std::min(usual, kParams.usual_loss_max);
}

bool Bbr::has_queue() const {
  return max_bw_.get() * to_seconds(latest_rtt_ - round_time()) > kParams.queue_thresh;
}

bool Bbr::is_queue_full(Nanoseconds rtt) const {
  const Nanoseconds delay = rtt - queue_.base_rtt();
  if (queue_.fill_level(rtt) <= kParams.full_queue_ratio) return false;
  // A small share yields few samples, between which the queue itself moves like jitter. Once the
  // queue has overflowed, that must not hide it again.
  if (!inflight_hi_.is_set() && !queue_.exceeds_jitter(delay)) return false;
  // A sender with a small share has less than a packet in the queue, and must go by the delay
  // alone. The eighth is the threshold of HyStart++ (RFC 9406).
  const bool is_delayed =
      delay > queue_.base_rtt() / 8 + recovery::ReceivedPacketTracker::kMaxAckDelay;
  return has_queue() || is_delayed;
}

double Bbr::pacing_gain() const {
  switch (state_) {
    case State::kStartup: return kParams.startup_gain;
    case State::kDrain: return kParams.drain_pacing_gain;
    case State::kProbeBwUp:
      // Deviation: a small flow gains more, so shares converge and its probes stand out from noise.
      return std::min(kParams.probe_up_gain + kParams.probe_extra / inflight(1),
                      kParams.probe_up_gain_max);
    case State::kBackoff:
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

double Bbr::inflight(double gain) const { return std::max(gain * bdp(), kParams.min_pipe_cwnd); }

double Bbr::pacing_rate() const {
  // Deviation: max_bw lags a round behind the slow start of TCP in the tunnel. Pacing by it alone
  // would queue packets here, and HyStart would end the slow start on an empty path.
  const double flight = std::max(kParams.initial_cwnd, app_limited_flight_);
  const double initial_bw =
      full_bw_reached_ ? 0 : std::min(cwnd_, flight) / to_seconds(round_time());
  return std::max(pacing_gain() * std::max(max_bw_.get(), initial_bw) * (1 - kParams.pacing_margin),
                  kParams.pacing_rate_min);
}

std::size_t Bbr::cwnd() const {
  // Forged ACKs must not make the conversion overflow.
  return static_cast<std::size_t>(
      std::min(cwnd_, state_ == State::kProbeRtt ? probe_rtt_cwnd_ : INT32_MAX));
}

}  // namespace ginnel::congestion

#include "proto/congestion/path_transport.h"

#include <algorithm>
#include <utility>

#include "base/timers.h"
#include "proto/congestion/bbr.h"

namespace ginnel::congestion {

PathTransport::PathTransport(std::optional<Nanoseconds> rtt, recovery::PacketNumber first)
    : sent_packets_(first, rtt),
      controller_(std::make_unique<Bbr>(rtt)),
      lowest_rtt_(rtt.value_or(0ns)) {
  set_initial_loss(0);
}

PathTransport::~PathTransport() = default;

std::optional<Instant> PathTransport::next_send(Instant now) const {
  if (sent_packets_.is_full() || sent_packets_.bytes_in_flight() >= controller_->cwnd())
    return std::nullopt;
  return std::max(now, pacer_.next_send());
}

bool PathTransport::may_send_urgent(Instant now) const {
  return may_send(now) || (!sent_packets_.is_full() && bytes_beyond_cwnd_ < kParams.urgent_bytes &&
                           pacer_.next_send() < now + kParams.urgent_debt_max);
}

bool PathTransport::wants_data_in_probe() const {
  return wants_probe_ && pto_count_ <= kParams.outage_pto_count;
}

SendPermit PathTransport::permit(Instant now) const {
  const CongestionController::Model model = controller_->model();
  const double bdp = model.bandwidth * to_seconds(smoothed_rtt());
  return {.allows_bulk = may_send(now) || wants_data_in_probe(),
          .allows_urgent = may_send_urgent(now) || wants_data_in_probe(),
          .is_lossy = loss_.value * kParams.loss_memory >= 1,
          .bdp_bytes = static_cast<std::uint32_t>(std::min<double>(bdp, INT32_MAX)),
          .min_rtt = model.min_rtt};
}

void PathTransport::on_packet_sent(Instant now, std::size_t bytes, bool is_app_limited) {
  const std::size_t in_flight = sent_packets_.bytes_in_flight(), cwnd = controller_->cwnd();
  if (in_flight == 0) waiting_since_ = now;
  if (in_flight >= cwnd) bytes_beyond_cwnd_ += bytes;
  const bool is_cwnd_limited = in_flight + bytes >= cwnd;
  // The first flight after idling cannot fill the path, even if more data is queued.
  const bool was_idle = std::exchange(was_app_limited_, is_app_limited) && in_flight < bytes;
  is_app_limited = (is_app_limited && !is_cwnd_limited) || now < rate_limit_.until;
  sent_packets_.on_packet_sent(now, bytes, is_app_limited || was_idle, controller_->mark());
  pacer_.on_packet_sent(now, bytes, pacing_rate(now), !is_app_limited && !is_cwnd_limited);
  wants_probe_ = false;
}

void PathTransport::yield(Instant now, std::size_t bytes) {
  pacer_.on_packet_sent(now, bytes, pacing_rate(now), false);
}

double PathTransport::pacing_rate(Instant now) const {
  const double rate = controller_->pacing_rate();
  return now < rate_limit_.until ? std::min(rate, rate_limit_.rate) : rate;
}

Result<void, recovery::Drop> PathTransport::handle_ack(Instant now, ConstBytes body) {
  const auto ack = recovery::AckFrame::parse(body);
  if (!ack) return Fail(ack.error());
  if (!sent_packets_.is_valid_ack(*ack)) return Fail(recovery::Drop::kAckOfUnsent);
  feedback_.assign(ack->feedback.begin(), ack->feedback.begin() + ack->feedback_count);
  const recovery::RateSample sample = sent_packets_.on_ack(now, *ack);
  // A repeated ACK shows no progress, so it must not postpone the probe.
  if (sample.newly_acked == 0) return {};
  if (sample.rtt) lowest_rtt_ = std::min(lowest_rtt_, *sample.rtt);
  // This ACK ends an outage, and is about to reveal all that the outage dropped.
  if (std::exchange(pto_count_, 0) >= kParams.outage_pto_count) first_after_outage_ = next_number();
  wants_probe_ = false;
  waiting_since_ = now;
  if (sample.is_round_start) bytes_beyond_cwnd_ = 0;
  if (!sample.is_app_limited) saturated_at_ = now;
  if (sample.rtt) controller_->on_rtt_sample(now, sample);
  count_outcomes();
  controller_->on_ack(now, sample, sent_packets_.bytes_in_flight());
  if (!next_send(now)) pacer_.on_blocked();
  return {};
}

void PathTransport::MovingAverage::add(bool sample, double weight_max) {
  weight = std::min(weight + 1, weight_max);
  value += (sample - value) / weight;
}

void PathTransport::set_initial_loss(double loss) {
  loss_ = {loss, kParams.loss_memory / 10};
  consecutive_loss_ = {loss, kParams.burst_memory / 10};
}

void PathTransport::count_outcomes() {
  for (const recovery::PacketOutcome& outcome : sent_packets_.take_new_outcomes()) {
    // What an outage dropped says nothing about the path afterward.
    if (outcome.number < first_after_outage_) continue;
    last_counted_ = outcome.number;
    controller_->on_outcome(outcome);
    loss_.add(outcome.is_lost, kParams.loss_memory);
    if (!outcome.is_lost) continue;
    consecutive_loss_.add(std::exchange(last_lost_, outcome.number) + 1 == outcome.number,
                          kParams.burst_memory);
  }
}

std::optional<std::uint32_t> PathTransport::poll_feedback() {
  if (feedback_.empty()) return std::nullopt;
  const std::uint32_t value = feedback_.back();
  feedback_.pop_back();
  return value;
}

// On a slow link, an ACK would only queue behind the previous packet, or overflow a short queue.
// Waiting here takes no longer, and merges it with later ACKs.
std::optional<Instant> PathTransport::next_ack() const {
  const std::optional<Instant> due = received_packets_.next_ack();
  if (!due) return std::nullopt;
  const Nanoseconds packet_time(
      static_cast<std::int64_t>(Params::kPacketBytes * 1e9 / controller_->pacing_rate()));
  return std::clamp(pacer_.free_at(), *due, *due + std::max(kParams.ack_hold_max, packet_time));
}

void PathTransport::restart() {
  controller_ = std::make_unique<Bbr>(std::nullopt, sent_packets_.bytes_in_flight() > 0);
  sent_packets_.declare_all_lost();
  // The users must retransmit these packets, but the new path did not lose them.
  (void)sent_packets_.take_new_outcomes();
  pacer_ = {};
  rate_limit_ = {};
  bytes_beyond_cwnd_ = 0;
  pto_count_ = 0;
  wants_probe_ = false;
}

void PathTransport::reset_controller() {
  if (sent_packets_.bytes_in_flight() == 0) return restart();
  controller_ = std::make_unique<Bbr>(std::nullopt, /*inherits_queue=*/true);
  // The new address may be a victim's. Treating the change as an outage keeps the probes empty, and
  // hides the old path's losses from the new controller.
  pto_count_ = kParams.outage_pto_count + 1;
  resume();
}

void PathTransport::resume() { wants_probe_ = pto_count_ > 0 && !sent_packets_.is_full(); }

// RFC 9002 section 6.2.1. Deviation: the backoff is a fraction of the silence so far. Doubling
// could make an outage last twice as long, and the later probes are empty.
std::optional<Instant> PathTransport::probe_time() const {
  if (wants_probe_ || sent_packets_.bytes_in_flight() == 0) return std::nullopt;
  const recovery::RttEstimator& rtt = sent_packets_.rtt();
  const Nanoseconds pto = rtt.smoothed_rtt() +
                          std::max(4 * rtt.rttvar(), kParams.timer_granularity) +
                          recovery::ReceivedPacketTracker::kMaxAckDelay;
  const Instant last = std::max(sent_packets_.last_sent(), waiting_since_);
  const Nanoseconds silence = last - waiting_since_;
  // Packets that waited out a pause inflate the RTT, and those behind them may have been dropped.
  const bool is_outage =
      pto_count_ >= kParams.outage_pto_count || last_counted_ < first_after_outage_;
  const bool is_recent_outage = is_outage && silence < kParams.outage_probe_duration;
  Nanoseconds limit = is_recent_outage ? kParams.outage_pto_max : kParams.pto_max;
  // Probes that are sent before any ACK can arrive would make every round trip look like an outage.
  if (pto_count_ == 0 && rtt.has_sample() && lowest_rtt_ >= limit) limit = 2 * lowest_rtt_;
  return last + std::min(std::max(pto, silence / kParams.pto_backoff_divisor), limit);
}

std::optional<Instant> PathTransport::next_timeout() const {
  return earlier(sent_packets_.loss_time(), probe_time());
}

void PathTransport::handle_timeout(Instant now) {
  sent_packets_.detect_losses(now);
  count_outcomes();
  if (const auto due = probe_time(); !due || *due > now) return;
  if (sent_packets_.is_full()) return restart();  // no number is left for a probe
  wants_probe_ = true;
  ++pto_count_;
}

PathStats PathTransport::stats() const {
  const CongestionController::Model model = controller_->model();
  return {.rate = model.bandwidth,
          .min_rtt = model.min_rtt,
          .base_rtt = model.base_rtt,
          .smoothed_rtt = sent_packets_.rtt().has_sample() ? smoothed_rtt() : 0ns,
          .loss = loss_.value,
          .random_loss = std::min(model.random_loss, loss_.value),
          .loss_burst_length = 1 / std::max(1 - consecutive_loss_.value, 1 / kParams.burst_memory),
          .packets_sent = sent_packets_.packets_sent(),
          .packets_lost = sent_packets_.packets_lost() - sent_packets_.spurious_losses(),
          .bytes_in_flight = sent_packets_.bytes_in_flight(),
          .saturated_at = saturated_at_};
}

}  // namespace ginnel::congestion

// A model of Linux's TCP BBR (version 1), the reference that scores are relative to. It shares no
// code with Ginnel's controller, and omits the policer model and packet conservation. Amounts are
// in segments.
#pragma once
#include <algorithm>
#include <array>

#include "base/instant.h"

namespace ginnel::sim::links {

class TcpBbr {
 public:
  // Delivery rate state when a segment was sent.
  struct Snapshot {
    double delivered = 0;
    Instant sent{}, delivered_at{}, first_sent{};
  };

  Snapshot on_sent(Instant now, bool was_idle) {
    if (was_idle) state_.delivered_at = state_.first_sent = now;
    state_.sent = now;
    next_send_ = now + Nanoseconds(static_cast<std::int64_t>(1e9 / pacing_rate_));
    return state_;
  }
  // `newest` is the last segment sent among the `acked` ones. Returns the new congestion window.
  double on_ack(Instant now, const Snapshot& newest, bool is_retransmitted, double acked,
                double in_flight) {
    state_ = {state_.delivered + acked, now, now, newest.sent};
    if (newest.delivered >= round_end_) start_round();
    if (!is_retransmitted) update_min_rtt(now, now - newest.sent);
    const Nanoseconds interval =
        std::max(now - newest.delivered_at, newest.sent - newest.first_sent);
    if (interval >= min_rtt_) {
      rates_[round_] =
          std::max(rates_[round_], (state_.delivered - newest.delivered) / to_seconds(interval));
    }
    update_extra_acked(now, acked);
    update_phase(now, in_flight + acked);
    const bool is_startup = phase_ == Phase::kStartup;
    pacing_rate_ = std::max(0.99 * gain() * rate(), is_startup ? pacing_rate_ : 1);
    const double target = bdp() * (is_startup ? kHighGain : 2) + 6 +
                          std::min(std::ranges::max(extra_acked_), rate() / 10);
    cwnd_ = std::min(cwnd_ + acked, is_startup ? std::max(target, cwnd_) : target);
    return phase_ == Phase::kProbeRtt ? kCwndMin : cwnd_;
  }
  Instant next_send() const { return next_send_; }

 private:
  enum class Phase : std::uint8_t { kStartup, kDrain, kProbeBw, kProbeRtt };
  static constexpr double kHighGain = 2.885;
  static constexpr double kCwndMin = 4;

  double rate() const { return std::ranges::max(rates_); }
  double bdp() const { return rate() * to_seconds(min_rtt_); }
  double gain() const {
    if (phase_ == Phase::kStartup) return kHighGain;
    if (phase_ == Phase::kDrain) return 1 / kHighGain;
    return cycle_index_ == 0 ? 1.25 : cycle_index_ == 1 ? 0.75 : 1;
  }
  void start_round() {
    round_end_ = state_.delivered;
    if (rate() >= full_rate_ * 1.25) {
      full_rate_ = rate();
      full_rounds_ = 0;
    }
    if (++full_rounds_ > 3 && phase_ == Phase::kStartup) phase_ = Phase::kDrain;
    if (phase_ == Phase::kProbeRtt) return;
    round_ = (round_ + 1) % rates_.size();
    rates_[round_] = extra_acked_[round_] = 0;
  }
  void update_min_rtt(Instant now, Nanoseconds rtt) {
    const bool is_expired = now - min_rtt_at_ > 10s;
    if (is_expired || rtt < min_rtt_) {
      min_rtt_ = rtt;
      min_rtt_at_ = now;
    }
    if (is_expired && phase_ == Phase::kProbeBw) {
      phase_ = Phase::kProbeRtt;
      phase_start_ = now;
    }
  }
  void update_extra_acked(Instant now, double acked) {
    surplus_ = std::max(surplus_ - rate() * to_seconds(now - last_ack_), 0.) + acked;
    last_ack_ = now;
    extra_acked_[round_] = std::max(extra_acked_[round_], std::min(surplus_, cwnd_));
  }
  void update_phase(Instant now, double in_flight) {
    if (phase_ == Phase::kProbeRtt && in_flight > kCwndMin) phase_start_ = now;
    if ((phase_ == Phase::kDrain && in_flight <= bdp() + kCwndMin) ||
        (phase_ == Phase::kProbeRtt && now - phase_start_ > 200ms)) {
      phase_ = Phase::kProbeBw;
      cycle_index_ = 2 + now.ns / 1000 % 6;
      phase_start_ = min_rtt_at_ = now;
    }
    const bool is_done =
        now - phase_start_ > min_rtt_
            ? cycle_index_ != 0 || in_flight >= 1.25 * bdp() || now - phase_start_ > 2 * min_rtt_
            : cycle_index_ == 1 && in_flight <= bdp() + kCwndMin;
    if (phase_ == Phase::kProbeBw && is_done) {
      cycle_index_ = (cycle_index_ + 1) % 8;
      phase_start_ = now;
    }
  }

  Snapshot state_;
  Phase phase_ = Phase::kStartup;
  std::int64_t cycle_index_ = 0;
  Instant phase_start_{}, next_send_{}, last_ack_{}, min_rtt_at_{};
  std::array<double, 10> rates_{}, extra_acked_{};  // maxima per round
  std::size_t round_ = 0;
  double round_end_ = 0, full_rate_ = 0, surplus_ = 0;
  int full_rounds_ = 0;
  double cwnd_ = 10;
  double pacing_rate_ = 500;
  Nanoseconds min_rtt_ = 10s;
};

}  // namespace ginnel::sim::links

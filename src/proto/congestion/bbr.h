// BBR version 1 (draft-cardwell-iccrg-bbr-congestion-control-00), with the ACK aggregation estimate
// and the names of draft-ietf-ccwg-bbr. Differences are marked "Deviation" in bbr.cc.
//
//   Startup -> Drain -> ProbeBwCruise -> ProbeBwUp -> ProbeBwDown -> ProbeBwCruise ...
//
// ProbeRtt interrupts any state when min_rtt expires, and Backoff follows excess loss.
//
// Version 1 ignores loss. This controller ignores only random loss, and has a model for each cause:
//
//   Cause of loss             Recognized by         Response
//   the link itself           RandomLossEstimator   none; the packets count as delivered
//   a full queue              QueueModel            InflightHi limits the window, as CUBIC would
//   a policer, a short queue  PolicerDetector       max_bw falls to the delivery rate (Backoff)
//
// The pacing rate and the window are always positive, so a path can always be measured again.
// docs/design/transport.md has worked examples. Never allocates.
#pragma once
#include <algorithm>

#include "proto/congestion/congestion_controller.h"
#include "proto/congestion/inflight_hi.h"
#include "proto/congestion/loss_model.h"
#include "proto/congestion/params.h"
#include "proto/congestion/queue_model.h"

namespace ginnel::congestion {

class Bbr final : public CongestionController {
 public:
  // `inherits_queue` means that packets sent under a previous controller may still be queued.
  explicit Bbr(std::optional<Nanoseconds> rtt, bool inherits_queue = false)
      : min_rtt_(rtt), inherits_queue_(inherits_queue) {}

  std::uint8_t mark() const override;
  void on_rtt_sample(Instant now, const recovery::RateSample& sample) override;
  void on_outcome(const recovery::PacketOutcome& outcome) override;
  void on_ack(Instant now, const recovery::RateSample& sample, std::size_t in_flight) override;

  double pacing_rate() const override;
  std::size_t cwnd() const override;
  Model model() const override {
    return {max_bw_.get(), min_rtt_.value_or(0ns), min_rtt_ ? queue_.base_rtt() : 0ns,
            random_loss_.fec_rate()};
  }

 private:
  enum class State : std::uint8_t {
    kStartup,
    kDrain,
    kProbeBwCruise,
    kProbeBwUp,
    kProbeBwDown,
    kBackoff,
    kProbeRtt
  };

  void update_max_bw(Instant now, const recovery::RateSample& sample);
  void handle_excess_loss(Instant now, double random_loss);
  void back_off(Instant now, double bw);
  void update_ack_aggregation(Instant now, double acked);
  void check_full_bw_reached(Instant now, double loss);
  void update_min_rtt(Instant now, const recovery::RateSample& sample, double in_flight);
  void update_inflight_hi(Instant now, const recovery::RateSample& sample, double in_flight);
  void accept_new_route(Instant now);
  void update_state(Instant now, double in_flight);
  void finish_probe(Instant now);
  void update_cwnd(double acked);
  void enter(Instant now, State state);
  void enter_startup(Instant now);
  void enter_probe_rtt(Instant now);

  bool may_have_hidden_queue() const;
  bool has_unusual_loss() const;
  bool has_queue() const;
  bool is_queue_full(Nanoseconds rtt) const;
  double pacing_gain() const;
  Nanoseconds round_time() const;
  double recent_bw() const { return std::max(bw_latest_, bw_previous_); }
  double bdp() const { return max_bw_.get() * to_seconds(round_time()); }
  double inflight(double gain) const;  // `gain` times the BDP, in bytes

  State state_ = State::kStartup;
  Instant state_since_{};
  int rounds_in_state_ = 0;
  double cwnd_ = kParams.initial_cwnd;
  double probe_rtt_cwnd_ = 0;
  bool is_app_limited_ = true;     // the latest sample
  double app_limited_flight_ = 0;  // bytes at the start of this round; 0 unless app-limited

  MaxFilter max_bw_;
  double bw_latest_ = 0;  // the maximum of this round
  double bw_previous_ = 0;
  MaxFilter extra_acked_;
  double acked_surplus_ = 0;  // bytes beyond what max_bw explains
  Instant last_ack_at_{};
  std::optional<Nanoseconds> min_rtt_;
  std::optional<Instant> min_rtt_stamp_;
  bool inherits_queue_;  // until the first ProbeRTT
  Nanoseconds latest_rtt_{0};
  Nanoseconds previous_rtt_{0};
  QueueModel queue_{min_rtt_};
  // How long the RTT has been too high for the window to sustain max_bw.
  Instant high_rtt_since_{};
  int high_rtt_rounds_ = 0;

  bool full_bw_reached_ = false;
  double full_bw_ = 0;  // the baseline for growth, in Startup and in a probe
  int full_bw_count_ = 0;
  int successful_probes_ = 0;  // consecutive

  RandomLossEstimator random_loss_;
  recovery::PacketNumber last_at_full_queue_ = 0;
  PolicerDetector policer_;
  Instant policed_until_{};
  double policed_bw_ = 0;  // at the last backoff
  InflightHi inflight_hi_;
};

}  // namespace ginnel::congestion

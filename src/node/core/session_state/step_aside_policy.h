// Decides when link repair steps aside: IP packets are then unmanaged although there is a
// reason to manage them (ip_mode.h). The reasons predict what a loss-based TCP would suffer. This
// policy overrules them by measuring what the traffic really achieves.
//
//   load.set_busy_time(now, total);    // from the driver
//   policy.update(now, sample, load, slowdown);  // several times per second, while packets arrive
//   if (policy.overrules(IpMode::kLoss)) ...
//
// docs/design/transport.md explains the rules. Not thread-safe. Never allocates.
#pragma once
#include <cstdint>
#include <optional>

#include "base/instant.h"
#include "node/core/session_state/benefit_monitor.h"
#include "node/core/session_state/ip_mode.h"
#include "node/core/session_state/throughput_meter.h"

namespace ginnel::node {

// The load of the control thread, which all managed paths share.
class ControlLoad {
 public:
  // `total` is the time that the thread has spent on anything but waiting for work. A node whose
  // driver never calls this is never saturated.
  void set_busy_time(Instant now, Nanoseconds total);
  // `rate` is the sum of StepAsidePolicy::offloaded_rate() over all sessions.
  void set_offloaded_rate(Instant now, double rate);

  // Whether the thread has been saturated in the last few seconds.
  bool is_saturated(Instant now) const { return now < saturated_until_; }
  // Whether it would probably be saturated again if the paths that stepped aside were managed.
  bool is_relieved(Instant now) const { return now < relieved_until_; }

  // Returns true if a lossy path may try to do without repair. One path goes first, and the others
  // follow only if it passes.
  bool admit_trial(Instant now);
  void on_trial_passed(Instant now);
  void on_trial_failed(Instant now);

 private:
  Instant sampled_at_;
  Nanoseconds busy_time_{0};  // at sampled_at_
  bool was_busy_ = false;     // in the interval before sampled_at_
  Instant saturated_until_;
  Instant relieved_until_;
  double offloaded_rate_ = 0;  // bytes per second
  double relief_rate_ = 0;     // an offloaded rate above this prolongs the relief
  Instant next_trial_;
  Instant trials_open_until_;
};

class StepAsidePolicy {
 public:
  struct Sample {
    std::uint64_t total_bytes = 0;  // cumulative; all traffic in both directions
    Nanoseconds rtt{0};
    bool is_managed = false;
    bool is_repairing = false;  // loss is among the reasons
    Instant last_loss;          // of any packet
    Instant loss_reported_at;   // the last report of loss that would limit TCP
    BenefitMonitor::Sample bulk;
  };
  enum class Change : std::uint8_t {
    kNone,
    kStepAside,
    kResume,  // the reasons apply again, as they arise
    kRepair,  // the same, and the reported loss has slowed the traffic
  };

  // `now` must strictly increase.
  Change update(Instant now, const Sample& sample, ControlLoad& load, JointSlowdown& slowdown);
  // What was measured on the old route says nothing about the new one.
  Change on_route_change();
  // Call for each report of loss that would limit TCP.
  void on_loss_report() {
    if (aside_) ++aside_->loss_reports;
  }

  bool is_aside() const { return aside_.has_value(); }
  // Whether repair stands aside for a transfer that fills its path, and might do better on another.
  bool is_path_limited() const { return is_aside_for_bulk() && !may_share_bottleneck(); }
  // Whether a joint slowdown is testing this session's loss, or has recently found congestion.
  bool may_share_bottleneck() const;
  bool overrules(IpMode::Reason reason) const;
  // The recent bytes per second that are unmanaged because the thread was saturated.
  double offloaded_rate(Instant now) const;
  // Set during a joint slowdown. The caller must apply it to the path.
  std::optional<BenefitMonitor::RateLimit> rate_limit() const { return benefit_.rate_limit(); }

 private:
  enum class Cause : std::uint8_t { kSpeed, kLoad, kNoBenefit };
  struct Aside {
    Cause cause = Cause::kSpeed;
    bool is_trial = false;  // until it has passed
    std::uint32_t loss_reports = 0;
    Instant since;
    Instant last_kept_up;  // the last sample at or above rate_min
    double rate_min = 0;   // bytes per second; below it, repair would do better
  };

  bool is_aside_for_bulk() const { return aside_ && aside_->cause == Cause::kNoBenefit; }
  void measure(Instant now, const Sample& sample);
  Change consider_stepping_aside(Instant now, const Sample& sample, ControlLoad& load);
  Change step_aside(Instant now, Cause cause);
  Change start_trial(Instant now);
  void on_kept_up(Instant now, ControlLoad& load);
  Change review(Instant now, const Sample& sample, Nanoseconds interval, ControlLoad& load);
  Change check_benefit(Instant now, const Sample& sample, JointSlowdown& slowdown);
  Change review_benefit(Instant now, const Sample& sample, const JointSlowdown& slowdown);
  Change resume();
  Change return_to_repair(Instant now);
  void back_off(Instant now);

  ThroughputMeter sent_;       // IP packets, between two samples
  ThroughputMeter sustained_;  // all traffic, over seconds
  float smoothed_sent_ = 0;    // bytes per second
  bool is_fast_ = false;
  std::uint8_t failures_ = 0;  // consecutive
  Instant retry_at_;
  Instant slowed_at_;       // when bulk traffic last slowed down without loss, while unmanaged
  std::uint8_t holds_ = 0;  // consecutive times that repair has stood aside for lack of benefit
  BenefitMonitor benefit_;
  std::optional<Aside> aside_;
};

}  // namespace ginnel::node

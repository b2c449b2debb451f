#include "node/session_state/bypass_policy.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "proto/recovery/tunables.h"

namespace ginnel::node {
namespace {

constexpr auto kBypass = kTunables.bypass;
constexpr double kFastRate = kTunables.mode.saturation_rate_max;
constexpr double kFastEntryRate = kFastRate * kTunables.mode.saturation_exit_ratio;

}  // namespace

// --- ControlLoad

// A thread that was stopped in the middle of its work looks busy for one interval, however long the
// pause was. Saturation therefore takes two in a row.
void ControlLoad::set_busy_time(Instant now, Nanoseconds total) {
  const Nanoseconds elapsed = now - sampled_at_;
  if (elapsed < kBypass.load_interval) return;
  sampled_at_ = now;
  const bool is_busy = total - std::exchange(busy_time_, total) >= elapsed * kBypass.busy_ratio;
  if (!std::exchange(was_busy_, is_busy) || !is_busy) return;
  saturated_until_ = now + kBypass.saturation_memory;
  relieved_until_ = now + kBypass.hold_time;
}

// Once the paths have stepped aside, the thread is idle. That is no reason to return to it, so the
// relief lasts for as long as the traffic does.
void ControlLoad::set_total_rate(Instant now, double rate) {
  if (is_relieved(now) && rate > kFastRate) relieved_until_ = now + kBypass.hold_time;
}

// A failed trial slows a connection for seconds. The connections of one node mostly have the same
// congestion control, so the first trial predicts the others.
bool ControlLoad::admit_trial(Instant now) {
  if (now < trials_from_) return false;
  if (now < trials_until_) return true;
  trials_from_ = now + kBypass.trial_time;
  trials_until_ = now + kBypass.trial_spacing;
  return true;
}

void ControlLoad::postpone_trials(Instant until) { trials_from_ = std::max(trials_from_, until); }

// --- BypassPolicy

BypassPolicy::Change BypassPolicy::update(Instant now, const Sample& sample, ControlLoad& load) {
  measure(now, sample);
  return aside_ ? review(now, sample, load) : consider_stepping_aside(now, sample, load);
}

bool BypassPolicy::overrules(IpMode::Reason reason) const {
  if (!aside_) return false;
  switch (reason) {
    case IpMode::kLoss:
    case IpMode::kPrecaution: return true;
    // A saturated thread looks like a saturated link. A fast download, in contrast, says nothing
    // about a slow uplink that this node fills at the same time.
    case IpMode::kSaturated: return aside_->cause == Cause::kLoad;
    case IpMode::kHubRate: break;  // known, and not a prediction
  }
  return false;
}

double BypassPolicy::total_rate(Instant now) const {
  return now - sustained_.updated_at() < 2 * kBypass.speed_interval ? sustained_.rate : 0;
}

void BypassPolicy::measure(Instant now, const Sample& sample) {
  sent_.update(now, sample.ip_bytes);
  smoothed_sent_ = std::lerp(smoothed_sent_, sent_.rate, kBypass.rate_gain);
  // The receiving end of a fast transfer counts as fast too, for its TCP ACKs.
  if (now - sustained_.updated_at() >= kBypass.speed_interval) {
    sustained_.update(now, sample.total_bytes);
    is_fast_ = sustained_.rate > (is_fast_ ? kFastRate : kFastEntryRate);
  }
  // The first loss report can arrive long before the sustained rate is known.
  if (!sample.is_managed && sent_.rate > kFastEntryRate) is_fast_ = true;
}

BypassPolicy::Change BypassPolicy::consider_stepping_aside(Instant now, const Sample& sample,
                                                           ControlLoad& load) {
  const bool is_losing = now - sample.last_loss < kBypass.loss_memory;
  const bool depends_on_repair = sample.is_managed && is_losing;
  if (sample.is_repairing && now < retry_at_) return Change::kNone;
  // A fast transfer that depends on repair is left alone even on a saturated thread. If it is
  // CUBIC, a trial would cost it a window that takes tens of seconds to regrow.
  if (is_fast_)
    return depends_on_repair ? Change::kNone : step_aside(now, Cause::kSpeed, kFastRate);
  if (!sample.is_managed || !load.is_saturated(now)) return Change::kNone;

  const double rate_min =
      std::clamp(kBypass.kept_ratio * smoothed_sent_, kBypass.lossy_rate_min, kFastRate);
  if (!sample.is_repairing && !is_losing) {
    const bool adds_load = smoothed_sent_ >= kTunables.mode.saturation_rate_min;
    return adds_load ? step_aside(now, Cause::kLoad, rate_min) : Change::kNone;
  }
  // Only a trial can show whether the traffic needs its losses repaired.
  if (smoothed_sent_ < rate_min || now < retry_at_ || !load.admit_trial(now)) return Change::kNone;
  return step_aside(now, Cause::kLoad, rate_min);
}

BypassPolicy::Change BypassPolicy::step_aside(Instant now, Cause cause, double rate_min) {
  aside_ = Aside{.cause = cause, .since = now, .last_kept_up = now, .rate_min = rate_min};
  return Change::kStepAside;
}

BypassPolicy::Change BypassPolicy::review(Instant now, const Sample& sample, ControlLoad& load) {
  if (sent_.rate >= aside_->rate_min) aside_->last_kept_up = now;
  const Nanoseconds age = aside_->last_kept_up - aside_->since;
  const Nanoseconds slow_for = now - aside_->last_kept_up;
  if (age >= kBypass.hold_time) failures_ = 0;

  const bool is_loss_reported = now - sample.loss_reported_at < kBypass.loss_memory;
  if (slow_for == 0ns || !is_loss_reported) {
    if (is_fast_) return Change::kNone;
    if (aside_->cause == Cause::kLoad && load.is_relieved(now)) return Change::kNone;
    aside_.reset();
    return Change::kResume;
  }

  // BBR slows down for 200 ms and a round trip or two when it measures the RTT, so wait and see.
  const bool is_trial = age < kBypass.trial_time;
  if (slow_for < kBypass.slow_time + 2 * sample.rtt) {
    if (is_trial) load.postpone_trials(now + kBypass.slow_time);
    return Change::kNone;
  }
  aside_.reset();
  // A transfer that has ended says nothing against the next one.
  if (sent_.rate < kTunables.mode.saturation_rate_min && !is_trial) return Change::kRepair;
  if (is_trial) load.postpone_trials(now + kBypass.trial_spacing);
  retry_at_ = now + kBypass.retry_delays[failures_];
  if (failures_ + 1u < kBypass.retry_delays.size()) ++failures_;
  return Change::kRepair;
}

}  // namespace ginnel::node

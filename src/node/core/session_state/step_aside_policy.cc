#include "node/core/session_state/step_aside_policy.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "proto/recovery/tunables.h"

namespace ginnel::node {
namespace {

constexpr auto kStepAside = kTunables.step_aside;
constexpr double kFastRate = kTunables.mode.saturation_rate_max;
constexpr double kFastEntryRate = kFastRate * kTunables.mode.saturation_exit_ratio;
// A backlog that returns within this time belongs to the same transfer; empirical.
constexpr Nanoseconds kTransferGap = 3s;

}  // namespace

// --- ControlLoad

// A thread that was stopped in the middle of its work looks busy for one interval, however long the
// pause was. Saturation therefore takes two in a row.
void ControlLoad::set_busy_time(Instant now, Nanoseconds total) {
  const Nanoseconds elapsed = now - sampled_at_;
  if (elapsed < kStepAside.load_interval) return;
  sampled_at_ = now;
  const bool is_busy = total - std::exchange(busy_time_, total) >= elapsed * kStepAside.busy_ratio;
  if (!std::exchange(was_busy_, is_busy) || !is_busy) return;
  if (!is_relieved(now)) {
    // One saturation may have had another cause, so only fast traffic prolongs the first relief. If
    // the paths saturate the thread as soon as they return, this host is too slow for their rate.
    const bool is_relapse = offloaded_rate_ > 0 && now < relieved_until_ + kStepAside.relapse_time;
    relief_rate_ = is_relapse ? std::min(offloaded_rate_ / 2, kFastRate) : kFastRate;
  }
  saturated_until_ = now + kStepAside.saturation_memory;
  relieved_until_ = now + kStepAside.hold_time;
}

// Once the paths have stepped aside, the thread is idle. That is no reason to return to it, so the
// relief lasts for as long as the traffic does.
void ControlLoad::set_offloaded_rate(Instant now, double rate) {
  if (!is_relieved(now)) return;
  offloaded_rate_ = rate;
  if (rate > relief_rate_) relieved_until_ = now + kStepAside.hold_time;
}

// A failed trial slows a connection for seconds. The connections of one node mostly have the same
// congestion control, so the first trial predicts the others.
bool ControlLoad::admit_trial(Instant now) {
  if (now < trials_open_until_) return true;
  if (now < next_trial_) return false;
  next_trial_ = now + kStepAside.trial_spacing;
  return true;
}

void ControlLoad::on_trial_passed(Instant now) {
  trials_open_until_ = now + kStepAside.saturation_memory;
}

void ControlLoad::on_trial_failed(Instant now) {
  trials_open_until_ = now;
  next_trial_ = now + kStepAside.trial_spacing;
}

// --- StepAsidePolicy

StepAsidePolicy::Change StepAsidePolicy::update(Instant now, const Sample& sample,
                                                ControlLoad& load, JointSlowdown& slowdown) {
  const Nanoseconds interval = now - sent_.updated_at();
  measure(now, sample);
  if (is_aside_for_bulk()) return review_benefit(now, sample, slowdown);
  if (aside_) return review(now, sample, interval, load);
  const Change change = consider_stepping_aside(now, sample, load);
  if (change == Change::kNone && sample.is_managed && now >= retry_at_)
    return check_benefit(now, sample, slowdown);
  benefit_.reset();
  return change;
}

StepAsidePolicy::Change StepAsidePolicy::on_route_change() {
  benefit_.reset();
  holds_ = 0;
  return is_aside_for_bulk() ? resume() : Change::kNone;
}

// A slowdown cannot tell a shared bottleneck from a provider that throttles each flow, or only UDP.
// Congestion that outlasts the first hold time is therefore worth a path trial after all.
bool StepAsidePolicy::may_share_bottleneck() const {
  return aside_ ? benefit_.was_congested() && holds_ == 0 : benefit_.is_being_tested();
}

bool StepAsidePolicy::overrules(IpMode::Reason reason) const {
  if (!aside_) return false;
  switch (reason) {
    case IpMode::kLoss:
    case IpMode::kPrecaution: return true;
    // A saturated thread delays packets as a full link does, and so gives this reason by itself. A
    // slow link keeps it, because it has the longest queue and costs the thread little. Speed alone
    // does not overrule it either: it may be that of a download, while the uplink is full.
    case IpMode::kSaturated:
      if (aside_->cause == Cause::kNoBenefit) return true;
      return aside_->cause == Cause::kLoad && smoothed_sent_ >= kStepAside.lossy_rate_min;
    case IpMode::kHubRate: break;  // known, and not a prediction
  }
  return false;
}

double StepAsidePolicy::offloaded_rate(Instant now) const {
  if (!aside_ || aside_->cause != Cause::kLoad) return 0;
  return now - sustained_.updated_at() < 2 * kStepAside.speed_interval ? sustained_.rate : 0;
}

void StepAsidePolicy::measure(Instant now, const Sample& sample) {
  sent_.update(now, sample.bulk.ip_bytes);
  smoothed_sent_ = std::lerp(smoothed_sent_, sent_.rate, kStepAside.rate_gain);
  // The receiving end of a fast transfer counts as fast too, for its TCP ACKs.
  if (now - sustained_.updated_at() >= kStepAside.speed_interval) {
    sustained_.update(now, sample.total_bytes);
    is_fast_ = sustained_.rate > (is_fast_ ? kFastRate : kFastEntryRate);
  }
  // The first loss report can arrive long before the sustained rate is known.
  if (!sample.is_managed && sent_.rate > kFastEntryRate) is_fast_ = true;
}

StepAsidePolicy::Change StepAsidePolicy::consider_stepping_aside(Instant now, const Sample& sample,
                                                                 ControlLoad& load) {
  if (!sample.is_managed) return is_fast_ ? step_aside(now, Cause::kSpeed) : Change::kNone;
  // One loss per second is enough to slow a fast CUBIC transfer, and leaves gaps of several
  // seconds.
  const Nanoseconds memory = sample.is_repairing ? kTunables.meter.window : kStepAside.loss_memory;
  const bool is_losing = now - sample.last_loss < memory;
  const bool may_retry = now >= retry_at_;
  if (is_fast_ && !is_losing && may_retry) return step_aside(now, Cause::kSpeed);
  if (!load.is_saturated(now)) return Change::kNone;

  if (!sample.is_repairing && !is_losing) {
    const bool adds_load = smoothed_sent_ >= kTunables.mode.saturation_rate_min;
    return adds_load ? step_aside(now, Cause::kLoad) : Change::kNone;
  }
  // Only a trial can show whether the traffic needs its losses repaired. A fast transfer is spared
  // that: if it is CUBIC, it would lose a window that takes tens of seconds to regrow.
  if (is_fast_ || smoothed_sent_ < kStepAside.lossy_rate_min) return Change::kNone;
  return may_retry && load.admit_trial(now) ? start_trial(now) : Change::kNone;
}

// Without loss, the managed rate is no measure of what repair is worth: the transfer may have only
// just begun. If loss appears later, the traffic therefore has to be fast to do without repair.
StepAsidePolicy::Change StepAsidePolicy::step_aside(Instant now, Cause cause) {
  aside_ = Aside{.cause = cause, .since = now, .last_kept_up = now, .rate_min = kFastRate};
  return Change::kStepAside;
}

StepAsidePolicy::Change StepAsidePolicy::start_trial(Instant now) {
  step_aside(now, Cause::kLoad);
  aside_->is_trial = true;
  aside_->rate_min =
      std::clamp(kStepAside.kept_ratio * smoothed_sent_, kStepAside.lossy_rate_min, kFastRate);
  return Change::kStepAside;
}

// CUBIC leaves the managed path with a window of up to three bandwidth-delay products, and keeps up
// until several losses have reduced it. How long that takes depends on the rate and the loss.
void StepAsidePolicy::on_kept_up(Instant now, ControlLoad& load) {
  aside_->last_kept_up = now;
  const Nanoseconds age = now - aside_->since;
  if (age >= kStepAside.hold_time) failures_ = 0;
  const bool is_proven =
      aside_->loss_reports >= kStepAside.trial_reports || age >= kStepAside.trial_time;
  if (is_proven && std::exchange(aside_->is_trial, false)) load.on_trial_passed(now);
}

StepAsidePolicy::Change StepAsidePolicy::review(Instant now, const Sample& sample,
                                                Nanoseconds interval, ControlLoad& load) {
  if (sent_.rate >= aside_->rate_min) on_kept_up(now, load);
  // BBR slows down for 200 ms and a round trip or two when it measures the RTT.
  const Nanoseconds grace = kStepAside.slow_time + 2 * sample.rtt;
  const bool is_slow = now - aside_->last_kept_up >= grace;
  if (is_slow && aside_->is_trial) {
    load.on_trial_failed(now);
    return return_to_repair(now);
  }

  // Samples are taken when packets arrive. A long interval therefore means that the transfer has
  // ended, which says nothing against the next one.
  const double rate = interval < grace ? sent_.rate : 0;
  const bool has_loss = sample.loss_reported_at + kStepAside.loss_memory > aside_->last_kept_up;
  if (is_slow && has_loss) {
    is_fast_ = false;
    return rate < kTunables.mode.saturation_rate_min ? resume() : return_to_repair(now);
  }

  if (is_fast_) return Change::kNone;
  if (aside_->cause == Cause::kLoad) return load.is_relieved(now) ? Change::kNone : resume();
  // A transfer can be fast only while it is managed, although its losses are too rare for a report.
  // It would then switch every few seconds.
  if (rate >= kStepAside.lossy_rate_min) back_off(now);
  return resume();
}

StepAsidePolicy::Change StepAsidePolicy::check_benefit(Instant now, const Sample& sample,
                                                       JointSlowdown& slowdown) {
  const bool has_continued = now - slowed_at_ < kTransferGap;
  if (has_continued && sample.bulk.has_backlog) slowed_at_ = now;
  if (!benefit_.update_managed(now, sample.bulk, slowdown)) return Change::kNone;
  if (!has_continued) return step_aside(now, Cause::kNoBenefit);
  // The transfer had not ended after all, and would switch every few seconds.
  back_off(now);
  return Change::kNone;
}

StepAsidePolicy::Change StepAsidePolicy::review_benefit(Instant now, const Sample& sample,
                                                        const JointSlowdown& slowdown) {
  const Nanoseconds age = now - aside_->since;
  if (age >= kStepAside.retry_delays[holds_]) {
    failures_ = 0;
    if (holds_ + 1u < kStepAside.retry_delays.size()) ++holds_;
    return resume();
  }
  const BenefitMonitor::Outcome outcome = benefit_.update_unmanaged(now, sample.bulk, sample.rtt);
  if (outcome == BenefitMonitor::Outcome::kKeptUp) return Change::kNone;
  // Heavy loss stops plain TCP at once. Traffic that stops later has ended, which says nothing
  // against the next transfer.
  if (age >= 2 * kTunables.benefit.unmanaged_period && sent_.rate < kTunables.queue.sparse_rate)
    return resume();
  if (outcome == BenefitMonitor::Outcome::kDisplaced) {
    if (!slowdown.has_nominee(now)) return Change::kNone;
    // A session that is still managed may have displaced this one, and it takes two to test that.
    // If it happens again, the test has not helped.
    if (failures_ == 0) {
      failures_ = 1;
      return resume();
    }
  }
  if (sample.loss_reported_at > aside_->since) return return_to_repair(now);
  // Without loss, a transfer that slows down has probably ended too, beside a call or the like.
  slowed_at_ = now;
  return resume();
}

StepAsidePolicy::Change StepAsidePolicy::resume() {
  benefit_.reset();
  aside_.reset();
  return Change::kResume;
}

StepAsidePolicy::Change StepAsidePolicy::return_to_repair(Instant now) {
  resume();
  back_off(now);
  return Change::kRepair;
}

void StepAsidePolicy::back_off(Instant now) {
  retry_at_ = now + kStepAside.retry_delays[failures_];
  if (failures_ + 1u < kStepAside.retry_delays.size()) ++failures_;
}

}  // namespace ginnel::node

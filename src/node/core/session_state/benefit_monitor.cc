#include "node/core/session_state/benefit_monitor.h"

#include <algorithm>
#include <utility>

#include "proto/recovery/tunables.h"

namespace ginnel::node {
namespace {

constexpr auto kBenefit = kTunables.benefit;
constexpr double kBestFading = 0.95;  // per period; empirical: outlasts a path trial or a fade

}  // namespace

bool BenefitMonitor::update_managed(Instant now, const Sample& sample, JointSlowdown& slowdown) {
  const Instant previous = counters_ ? counters_->at : now;
  const TrafficPeriod step = advance(now, sample);
  is_being_tested_ = (last_.lost > 0 || current_.lost > 0) && slowdown.is_testing(now);
  // Samples are taken when packets arrive, so a gap is an outage or the end of a transfer.
  if (now == previous || now - previous > kBenefit.gap_max) {
    restart();
    return false;
  }
  if (participation_) return continue_slowdown(previous, now, step, slowdown);
  const bool is_warming_up = phase_ == Phase::kWarmUp;
  if (is_warming_up && current_.seconds <= 0 && !sample.has_backlog) return false;
  current_.add(step);
  const Nanoseconds length = is_warming_up ? kBenefit.warm_up : kBenefit.period;
  if (current_.seconds >= to_seconds(length) && finish_period(sample.path.base_rtt)) return true;

  const bool is_losing = last_.loss() >= kTunables.redundancy.loss_min;
  if (phase_ == Phase::kWarmUp || !is_losing) return false;
  slowdown.nominate(now, sample.session, last_.rtt());
  // A session that is about to step aside anyway needs no test.
  if (phase_ == Phase::kMeasured && unpaid_periods_ == 0) slowdown.start_if_due(now);
  if (slowdown.is_joinable(now))
    participation_ = Participation{slowdown.end(), {.burst_length = sample.path.loss_burst_length}};
  return false;
}

// The warm-up has the overshoot of Startup, and is not judged.
bool BenefitMonitor::finish_period(Nanoseconds base_rtt) {
  if (!current_.is_bulk()) {
    restart();
    return false;
  }
  last_ = std::exchange(current_, {});
  base_rtt_ = base_rtt;
  phase_ = phase_ == Phase::kWarmUp ? Phase::kFirstPeriod : Phase::kMeasured;
  if (phase_ == Phase::kFirstPeriod) return false;
  unpaid_periods_ = repair_pays(last_, base_rtt) ? 0 : unpaid_periods_ + 1;
  best_ = {best_.own * kBestFading, best_.node * kBestFading};
  if (unpaid_periods_ == 0 && last_.goodput() > best_.own)
    best_ = {last_.goodput(), last_.node_goodput()};
  return unpaid_periods_ >= kBenefit.unpaid_periods;
}

bool BenefitMonitor::continue_slowdown(Instant from, Instant now, const TrafficPeriod& step,
                                       JointSlowdown& slowdown) {
  if (slowdown.covers(from, now)) {
    const JointSlowdown::Losses losses{
        .packets = step.packets, .lost = step.lost, .expected = step.packets * last_.loss()};
    slowdown.add(participation_->share, losses);
  }
  if (now <= participation_->end) return false;
  // A path can have both kinds of loss, and the part that has stayed may still be worth repairing.
  const double remaining = slowdown.remaining_loss(participation_->share.losses);
  const bool is_congested = slowdown.has_loss_vanished() && !last_.beats_plain_tcp(remaining);
  restart();
  was_congested_ = is_congested;
  return is_congested;
}

BenefitMonitor::Outcome BenefitMonitor::update_unmanaged(Instant now, const Sample& sample,
                                                         Nanoseconds rtt) {
  current_.add(advance(now, sample));
  if (current_.seconds < to_seconds(kBenefit.unmanaged_period)) return Outcome::kKeptUp;
  const TrafficPeriod period = std::exchange(current_, {});
  const double kept_ratio = was_congested_ ? kBenefit.congested_kept_ratio : kBenefit.kept_ratio;
  // The unpaid periods may have been a dip, with which even a crippled TCP keeps up. But a queue
  // shows that the link is full, so that the earlier rate is out of reach anyway.
  const bool has_queue = rtt - base_rtt_ >= kTunables.mode.standing_queue_min;
  const bool had_dip = !was_congested_ && !has_queue && best_.own > last_.goodput();
  const Goodput managed = had_dip ? best_ : Goodput{last_.goodput(), last_.node_goodput()};
  if (period.goodput() >= kept_ratio * managed.own) return Outcome::kKeptUp;
  // The shares of TCP connections at one bottleneck vary widely, but their sum does not.
  if (period.node_goodput() < kept_ratio * managed.node) return Outcome::kSlowed;
  // On a busy node, one session's collapse barely shows in that sum.
  const double deficit = managed.own - period.goodput();
  const double taken = deficit - (managed.node - period.node_goodput());
  const bool has_collapsed = period.goodput() < kBenefit.collapsed_ratio * managed.own;
  return has_collapsed && taken < kBenefit.taken_ratio * deficit ? Outcome::kSlowed
                                                                 : Outcome::kDisplaced;
}

std::optional<BenefitMonitor::RateLimit> BenefitMonitor::rate_limit() const {
  if (!participation_) return std::nullopt;
  // The limit also applies to streams, messages and urgent packets, and must leave room for a call.
  const double rate = kTunables.slowdown.rate_ratio * last_.all_bytes / last_.seconds;
  return RateLimit{.rate = std::max(rate, kTunables.queue.sparse_rate),
                   .until = participation_->end};
}

// The path's counters start again with a new link, and a spurious loss is taken back.
TrafficPeriod BenefitMonitor::advance(Instant now, const Sample& sample) {
  const Counters current{now,
                         sample.ip_bytes,
                         sample.node_ip_bytes,
                         sample.all_bytes,
                         sample.path.packets_sent,
                         sample.path.packets_lost};
  const Counters before = std::exchange(counters_, current).value_or(current);
  const auto growth = [](std::uint64_t from, std::uint64_t to) {
    return static_cast<double>(to - std::min(from, to));
  };
  const double seconds = to_seconds(now - before.at);
  return {.seconds = seconds,
          .backlog_seconds = sample.has_backlog ? seconds : 0,
          .bytes = growth(before.ip_bytes, current.ip_bytes),
          .node_bytes = growth(before.node_ip_bytes, current.node_ip_bytes),
          .all_bytes = growth(before.all_bytes, current.all_bytes),
          .packets = growth(before.packets, current.packets),
          .lost = growth(before.lost, current.lost),
          .rtt_integral = seconds * to_seconds(sample.path.smoothed_rtt)};
}

void BenefitMonitor::restart() {
  current_ = {};
  phase_ = Phase::kWarmUp;
  unpaid_periods_ = 0;
  participation_.reset();
}

}  // namespace ginnel::node

#include "proto/path/quality.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <utility>

namespace ginnel::path {
namespace {

constexpr Nanoseconds kLossPenalty = 1s;
constexpr double kCostLossMax = 0.9;  // keeps the cost finite
constexpr Nanoseconds kQueueDelayMin = 10ms;
// Covers the traffic that link repair adds when a path becomes lossy.
constexpr double kLoadTolerance = 1.5;
// Our own queue keeps the bottleneck busy, so it cannot persist far below a rate once delivered.
constexpr double kSafeUtilization = 0.6;
// A long run of losses is an outage if it follows this many responses, and heavy loss otherwise.
constexpr std::size_t kCleanSamples = 4;

}  // namespace

Nanoseconds path_cost(Nanoseconds rtt, double loss) {
  const double p = std::min(loss, kCostLossMax);
  return rtt + std::chrono::duration_cast<Nanoseconds>((rtt + kLossPenalty) * (p / (1 - p)));
}

// The square root of a Poisson count has a standard deviation of about 1/2 (Bartlett, "The square
// root transformation in analysis of variance", 1936).
double Quality::loss_low() const {
  return std::pow(std::max(std::sqrt(lost) - 1, 0.0), 2) / probes;
}
double Quality::loss_high() const { return std::pow(std::sqrt(lost) + 1, 2) / probes; }

void QualityEstimator::TrustedLoad::update(Instant now, const Load& load, bool has_queue) {
  value = std::max(value, kSafeUtilization * load.delivered);
  if (has_queue) return;
  trial_min = trial_start ? std::min(trial_min, load.offered) : load.offered;
  if (!trial_start) trial_start = now;
  if (now - *trial_start < kRttWindow) return;
  value = std::max(value, kLoadTolerance * trial_min);
  trial_start.reset();
}

void QualityEstimator::on_sent(Instant now, std::uint32_t sequence) {
  if (last_sent_ && now - *last_sent_ > kRttWindow) {
    is_stale_ = true;
    forget_load();
  }
  last_sent_ = now;
  const auto expired = std::erase_if(
      outstanding_, [&](const Outstanding& probe) { return now - probe.sent >= kProbeTimeout; });
  timed_out_ = std::min(timed_out_ + static_cast<int>(expired), kOutageProbes);
  outstanding_.push_back({sequence, now});
}

bool QualityEstimator::is_outstanding(std::uint32_t sequence) const {
  return std::ranges::count(outstanding_, sequence, &Outstanding::sequence) > 0;
}

void QualityEstimator::on_response(Instant now, std::uint32_t sequence, const Load& load) {
  const auto probe = std::ranges::find(outstanding_, sequence, &Outstanding::sequence);
  const Nanoseconds rtt = now - probe->sent;
  const auto lost = std::exchange(timed_out_, 0) + (probe - outstanding_.begin());
  outstanding_.erase(outstanding_.begin(), probe + 1);

  has_queue_ = !std::exchange(is_stale_, false) && rtt > quality_->rtt * 5 / 4 + kQueueDelayMin;
  const bool may_be_ours =
      !load.min_rtt && load.offered > std::max(kLightLoad, trusted_load_.value);
  trusted_load_.update(now, load, has_queue_);
  if (has_queue_ && may_be_ours) return;
  // Link repair raises the offered load on a lossy path, but not the delivered rate.
  const bool has_headroom = load.delivered < kSafeUtilization * trusted_load_.value;
  // Probes before the first response may have preceded the path.
  if (quality_ && (!may_be_ours || has_headroom)) {
    const auto recent = std::span(samples_).last(std::min(samples_.size(), kCleanSamples));
    const bool was_clean =
        std::ranges::all_of(recent, [](const Sample& sample) { return sample.rtt.has_value(); });
    const auto count = lost >= kOutageProbes && was_clean ? 1 : lost;
    samples_.insert(samples_.end(), static_cast<std::size_t>(count), Sample{now, std::nullopt});
  }
  samples_.push_back({now, std::min(rtt, load.min_rtt.value_or(rtt))});
  summarize(now);
}

bool QualityEstimator::is_silent() const {
  const Nanoseconds rtt = quality_ ? quality_->rtt : 0ns;
  const auto overdue = std::ranges::count_if(
      outstanding_, [&](const Outstanding& probe) { return *last_sent_ - probe.sent > rtt; });
  return timed_out_ + overdue >= kOutageProbes;
}

void QualityEstimator::summarize(Instant now) {
  while (samples_.size() > kSamplesMax || now - samples_.front().at > kLossWindow)
    samples_.erase(samples_.begin());
  std::vector<Nanoseconds> recent;
  int lost = 0;
  for (const Sample& sample : samples_) {
    if (!sample.rtt) ++lost;
    if (sample.rtt && now - sample.at <= kRttWindow) recent.push_back(*sample.rtt);
  }
  std::ranges::sort(recent);
  quality_ = Quality{.rtt = recent.front(),
                     .high_rtt = recent[recent.size() * 3 / 4],
                     .rtt_samples = static_cast<int>(recent.size()),
                     .measured_at = now,
                     .probes = static_cast<int>(samples_.size()),
                     .lost = lost};
}

}  // namespace ginnel::path

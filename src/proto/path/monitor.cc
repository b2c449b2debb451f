#include "proto/path/monitor.h"

#include <algorithm>
#include <utility>

#include "proto/path/mtu_search.h"

namespace ginnel::path {
namespace {

constexpr std::size_t kProbesMax = 64, kPaddedProbesMax = 8;  // the oldest is evicted
constexpr int kLossProbesMin = 8;
constexpr Nanoseconds kSuspectTimeout = 300ms;
constexpr Nanoseconds kRttWindow = 4s;
// This many consecutive losses on a clean path are an outage, which counts as one loss.
constexpr int kOutageProbes = 5;
// At 33% loss each way, this many are lost in a row less than once in a million times.
constexpr int kDataProbesMax = 24;
constexpr Nanoseconds kQueueDelayMin = 10ms;
// Covers the traffic that link repair adds when a path becomes lossy.
constexpr double kLoadTolerance = 1.5;
// Our own queue keeps the bottleneck busy, so it cannot persist far below a rate once delivered.
constexpr double kSafeUtilization = 0.6;
// Congestion control lowers the rate now and then, so the capacity follows a dip only slowly.
constexpr double kDipRatio = 0.6, kCapacityDecay = 0.98;
constexpr Nanoseconds kPeakLifetime = 5min, kCapacityLifetime = 30min;

}  // namespace

void PathMonitor::on_probe_sent(Instant now, std::uint64_t id, std::size_t padded_bytes) {
  std::vector<SentProbe>& sent = padded_bytes > 0 ? padded_probes_ : probes_;
  if (sent.size() == (padded_bytes > 0 ? kPaddedProbesMax : kProbesMax)) sent.erase(sent.begin());
  sent.push_back({.id = id, .at = now, .padded_bytes = padded_bytes});
  if (padded_bytes == kMtuMinBytes) {
    data_probe_at_ = now;
    ++unanswered_data_probes_;
  }
  if (padded_bytes > 0) return;
  ++unanswered_;
  sent_since_reset_ += sent_since_reset_ < kLossProbesMin;
  if (now - std::exchange(last_probe_, now).value_or(now) <= kRttWindow) return;
  is_stale_ = true;
  forget_load();
}

bool PathMonitor::is_outstanding(std::uint64_t id) const {
  const auto probe = std::ranges::find(probes_, id, &SentProbe::id);
  return probe != probes_.end() && !probe->rtt;
}

std::optional<PathMonitor::Sample> PathMonitor::on_response(Instant now, std::uint64_t id,
                                                            const Load& load,
                                                            Nanoseconds ack_delay) {
  auto& sent = is_outstanding(id) ? probes_ : padded_probes_;
  const auto probe = std::ranges::find(sent, id, &SentProbe::id);
  if (probe == sent.end() || probe->rtt) return std::nullopt;
  on_received(now);
  const Sample out{std::max(now - probe->at - ack_delay, 0ns), probe->padded_bytes};
  probe->rtt = out.rtt;
  probe->is_late = rtt_ && out.rtt > at_least_3_rtt(kTimeout);
  add_rtt(out.rtt);
  lowest_rtt_ = std::min(out.rtt, lowest_rtt_.value_or(out.rtt));
  (out.padded_bytes > 0 ? unanswered_data_probes_ : unanswered_) = 0;
  if (out.padded_bytes == 0) attribute(now, static_cast<std::size_t>(probe - sent.begin()), load);
  return out;
}

// Samples are capped so that a stall does not inflate the estimate.
void PathMonitor::add_rtt(Nanoseconds sample) {
  const Nanoseconds capped = std::min(sample, at_least_3_rtt(kTimeout));
  rtt_ = rtt_ ? *rtt_ + (capped - *rtt_) / 8 : capped;
}

std::optional<Instant> PathMonitor::next_data_probe() const {
  if (unanswered_data_probes_ == 0) return std::nullopt;
  const Nanoseconds rtt = rtt_.value_or(0ns);
  return data_probe_at_ + (drops_data() ? 2s : 100ms) + rtt / std::min(unanswered_data_probes_, 4);
}

void PathMonitor::reset_loss() {
  sent_since_reset_ = 0;
  for (SentProbe& probe : probes_) probe.is_excluded = true;
}

// --- liveness

void PathMonitor::expect_reply(Instant now) {
  if (!awaiting_reply_since_ && now >= last_received_.value_or(now)) awaiting_reply_since_ = now;
}

void PathMonitor::on_received(Instant now) {
  // Probes that were lost in an outage say nothing about their size.
  if (health(now) == Health::kDead && !drops_data()) unanswered_data_probes_ = 0;
  last_received_ = std::max(last_received_.value_or(now), now);
  if (awaiting_reply_since_ > now) return;
  awaiting_reply_since_.reset();
  is_suspect_ = false;
}

void PathMonitor::mark_suspect(Instant now) {
  is_suspect_ = true;
  awaiting_reply_since_ = now;
}

Nanoseconds PathMonitor::at_least_3_rtt(Nanoseconds time) const {
  return std::max(time, 3 * rtt_.value_or(0ns));
}

std::optional<Instant> PathMonitor::deadline(Nanoseconds timeout) const {
  if (!awaiting_reply_since_) return std::nullopt;
  return *awaiting_reply_since_ + at_least_3_rtt(is_suspect_ ? kSuspectTimeout : timeout);
}

Health PathMonitor::health(Instant now, Nanoseconds timeout) const {
  if (awaiting_reply_since_ && deadline(timeout) <= now) return Health::kDead;
  return drops_data() ? Health::kDoubtful : Health::kAlive;
}

bool PathMonitor::is_silent() const {
  const auto in_flight = std::ranges::count_if(probes_, [&](const SentProbe& probe) {
    return *last_probe_ - probe.at <= rtt_.value_or(0ns);
  });
  return unanswered_ - in_flight >= kOutageProbes;
}

bool PathMonitor::drops_data() const { return unanswered_data_probes_ > kDataProbesMax; }

// --- quality

// A load that has built no queue for a whole RTT window is not taken for the cause of a later one.
void PathMonitor::TrustedLoad::update(Instant now, const Load& load, bool has_queue) {
  value = std::max(value, kSafeUtilization * load.delivered);
  if (has_queue) return;
  trial_min = trial_start ? std::min(trial_min, load.offered) : load.offered;
  if (!trial_start) trial_start = now;
  if (now - *trial_start < kRttWindow) return;
  value = std::max(value, kLoadTolerance * trial_min);
  trial_start.reset();
}

// Decides whether a delay, and the losses before it, are due to the path or to our own queue. A
// congestion controller drains that queue to measure its minimum RTT, which therefore caps the
// samples. Without one, delay and loss are ignored while the load could have caused them.
void PathMonitor::attribute(Instant now, std::size_t answered, const Load& load) {
  SentProbe& probe = probes_[answered];
  has_queue_ =
      !std::exchange(is_stale_, false) && probe.rtt > quality_->rtt * 5 / 4 + kQueueDelayMin;
  const bool may_be_ours =
      !load.min_rtt && load.offered > std::max(kLightLoad, trusted_load_.value);
  trusted_load_.update(now, load, has_queue_);
  probe.shows_quality = !has_queue_ || !may_be_ours;
  if (!probe.shows_quality) return;
  probe.rtt = std::min(*probe.rtt, load.min_rtt.value_or(*probe.rtt));
  // Link repair raises the offered load on a lossy path, but not the delivered rate.
  const bool has_headroom = load.delivered < kSafeUtilization * trusted_load_.value;
  const auto is_answered = [](const SentProbe& other) { return other.rtt.has_value(); };
  const auto lost = probes_.rend() - static_cast<std::ptrdiff_t>(answered);
  const auto before = std::find_if(lost, probes_.rend(), is_answered);
  const auto earlier_loss = std::find_if_not(before, probes_.rend(), is_answered);
  // A path that was down for a few seconds and is otherwise clean is not a lossy path. Such a run
  // of unanswered probes counts as one loss.
  const bool was_clean = earlier_loss == probes_.rend() || earlier_loss - before >= kOutageProbes;
  const int counted_max = before - lost >= kOutageProbes && was_clean ? 1 : 2 * kOutageProbes;
  for (auto it = lost; it != before; ++it) {
    it->is_excluded |= it - lost >= counted_max;
    // Probes before the first response may have preceded the path.
    it->shows_quality = before != probes_.rend() && (!may_be_ours || has_headroom);
  }
  measured_at_ = now;
  summarize(probe.at);
}

void PathMonitor::summarize(Instant now) {
  std::array<Nanoseconds, kProbesMax> recent;
  std::size_t samples = 0;
  int probes = 0, lost = 0;
  std::erase_if(probes_, [&](const SentProbe& probe) { return now - probe.at > kLossWindow; });
  for (const SentProbe& probe : probes_) {
    if (!probe.shows_quality || (probe.is_excluded && !probe.rtt)) continue;
    ++probes;
    lost += !probe.rtt;
    if (probe.rtt && now - probe.at <= kRttWindow) recent[samples++] = *probe.rtt;
  }
  std::ranges::sort(std::span(recent).first(samples));
  quality_ = {recent[0], recent[samples * 3 / 4], static_cast<int>(samples), probes, lost};
}

void PathMonitor::set_capacity(Instant now, double rate) {
  capacity_ = rate;
  capacity_at_ = now;
}

// What a path carried before it degraded says nothing about it now.
void PathMonitor::on_delivered(Instant now, double rate, bool is_saturated) {
  capacity_ = std::max(capacity_, rate);
  const bool is_dip = rate > kDipRatio * capacity_;
  if (is_saturated) set_capacity(now, is_dip ? std::max(rate, kCapacityDecay * capacity_) : rate);
  const Nanoseconds cost = path_cost(quality_->rtt, quality_->loss_low());
  if (rate < peak_rate_ && now - peak_at_ <= kPeakLifetime && cost <= peak_cost_ * 3 / 2) return;
  peak_rate_ = rate;
  peak_at_ = now;
  peak_cost_ = cost;
}

std::optional<double> PathMonitor::loss(Instant now) const {
  int probes = 0, lost = 0;
  for (const SentProbe& probe : probes_) {
    const bool is_pending = !probe.rtt && now - probe.at < at_least_3_rtt(kTimeout);
    if (probe.is_excluded || is_pending || now - probe.at > kLossWindow) continue;
    ++probes;
    lost += !probe.rtt || probe.is_late;
  }
  if (probes == 0 || sent_since_reset_ < kLossProbesMin) return std::nullopt;
  return static_cast<double>(lost) / std::max(probes, kLossProbesMin);
}

Estimate PathMonitor::estimate(Instant now, Nanoseconds timeout) const {
  const double capacity = now - capacity_at_ <= kCapacityLifetime ? capacity_ : kUnlimitedRate;
  return {.health = health(now, timeout),
          .quality = quality_,
          .is_fresh = now - measured_at_ <= kTimeout,
          .has_queue = has_queue_,
          .rate = std::min(peak_rate_, capacity),
          .capacity = capacity};
}

}  // namespace ginnel::path

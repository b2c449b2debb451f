#include "proto/path/measurement_budget.h"

#include <algorithm>
#include <cmath>

namespace ginnel::path {
namespace {

// RFC 3550 section 6.2: "the fraction of the session bandwidth added for RTCP be fixed at 5%".
constexpr double kRoutineShare = 0.05;
constexpr double kBurstShare = 0.02;
constexpr double kFloorRate = 16;  // of a node, for routine probes and again for bursts
// What the probes of both ends of a session cost at their full rate.
constexpr double kSmallProbeRate = 400, kMtuProbeRate = 1600;
constexpr double kStretchMax = 1000;
constexpr double kSparseRate = 600;  // three pings per second are below, and five above

// A transfer must be able to leave a bad path before it has earned the filler for a trial, so the
// bucket holds some seconds of the node's traffic.
constexpr double kBucketBytesMin = 64'000, kBucketSeconds = 3;
// A peer can make us receive filler, but that must not suspend measuring for long.
constexpr double kUsageMax = 3;
// Many sessions may start to investigate at once. All of them stop at this usage.
constexpr double kInvestigationUsageMax = 1.1;

constexpr double kRateSeconds = 2, kPeakSeconds = 120;  // time constants
constexpr Nanoseconds kSessionCountPeriod = 10s;
constexpr double kCollapseRatio = 0.6;
constexpr double kMinorShare = 0.05;

}  // namespace

bool is_sparse_rate(double rate) { return rate < kSparseRate; }

void RecentRate::add(Instant now, double bytes) {
  if (now > updated_at_) {
    value_ *= std::exp(-to_seconds(now - updated_at_) / kRateSeconds);
    updated_at_ = now;
  }
  value_ += bytes / kRateSeconds;
}

void MeasurementBudget::record_traffic(Instant now, Instant previous, double bytes) {
  const double elapsed = to_seconds(std::max(now - rate_.updated_at(), 0ns));
  spent_ = std::max(spent_ - kBurstShare * bytes - kFloorRate * elapsed, 0.0);
  rate_.add(now, bytes);
  if (now - peak_at_ >= 1s) {
    const double decay = peak_rate_ * (1 - std::exp(-to_seconds(now - peak_at_) / kPeakSeconds));
    // Sparse traffic could never repay the filler of a transfer that has ended, so what was spent
    // shrinks with the bucket.
    const bool has_ended = peak_rate_ > 10 * std::max(rate_.value(), kSparseRate);
    if (has_ended) spent_ = std::max(spent_ - kUsageMax * kBucketSeconds * decay, 0.0);
    peak_rate_ -= decay;
    peak_at_ = now;
  }
  peak_rate_ = std::max(peak_rate_, rate_.value());
  if (now - period_start_ >= kSessionCountPeriod) {
    period_start_ = now;
    previous_sessions_ = sessions_;
    sessions_ = 0;
  }
  if (previous < period_start_) ++sessions_;
}

void MeasurementBudget::spend(double bytes) {
  spent_ = std::min(spent_ + bytes, kUsageMax * capacity());
}

double MeasurementBudget::capacity() const { return kBucketBytesMin + kBucketSeconds * peak_rate_; }

double MeasurementBudget::usage() const { return spent_ / capacity(); }

double MeasurementBudget::stretch(double probe_rate, double traffic_rate) const {
  const double floor = kFloorRate / std::max({sessions_, previous_sessions_, 1});
  return std::clamp(probe_rate / (kRoutineShare * traffic_rate + floor), 1.0, kStretchMax);
}

void MeasurementShare::record_traffic(Instant now, double bytes) {
  if (budget_) budget_->record_traffic(now, rate_.updated_at(), bytes);
  rate_.add(now, bytes);
}

// The averages take seconds to recover from a pause, such as the ProbeRTT of BBR in the tunnel. The
// filler of a trial would then cause the very collapse that it was meant to examine.
bool MeasurementShare::has_node_collapsed(double current_rate) const {
  if (!budget_) return false;
  const double recovered = std::max(current_rate - rate_.value(), 0.0);
  return budget_->traffic_rate() + recovered < kCollapseRatio * budget_->peak_rate();
}

void MeasurementShare::investigate(Instant now, Nanoseconds duration) {
  if (allows_trial()) investigating_until_ = std::max(investigating_until_, now + duration);
}

// The bucket pays for the probes that the routine pace would have left out.
void MeasurementShare::record_probe(Instant now, double bytes) {
  if (!budget_ || !is_investigating(now)) return;
  budget_->spend(bytes - bytes / budget_->stretch(kSmallProbeRate, rate_.value()));
  if (budget_->usage() > kInvestigationUsageMax) investigating_until_ = now;
}

// This is for what may recur all the time, so it leaves half of the bucket to the rest.
bool MeasurementShare::try_spend(double bytes) {
  if (!budget_) return true;
  if (budget_->usage() > 0.5) return false;
  budget_->spend(bytes);
  return true;
}

double MeasurementShare::stretch(Instant now) const {
  if (!budget_ || is_investigating(now)) return 1;
  return budget_->stretch(kSmallProbeRate, rate_.value());
}

double MeasurementShare::mtu_stretch() const {
  return budget_ ? budget_->stretch(kMtuProbeRate, rate_.value()) : 1;
}

bool MeasurementShare::is_minor(Instant now) const {
  RecentRate rate = rate_;
  rate.add(now, 0);  // the session may have been idle since its last report
  return budget_ && rate.value() < kMinorShare * budget_->traffic_rate();
}

bool MeasurementShare::is_sparse(Instant now) const {
  return budget_ && !is_investigating(now) && is_sparse_rate(rate_.value());
}

}  // namespace ginnel::path

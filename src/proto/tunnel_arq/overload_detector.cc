#include "proto/tunnel_arq/overload_detector.h"

namespace ginnel::tunnel_arq {
namespace {

// These values are empirical.
constexpr Nanoseconds kLossInterval = 250ms;
constexpr double kMildLoss = 0.05, kHeavyLoss = 0.3;
// Overload is five seconds of mild loss, or a quarter of that with heavy loss. Key frames beside a
// few transfers cause either for a shorter time.
constexpr int kOverloadScore = 20, kHeavyWeight = 4;
// Long enough for the congestion controller to find the bandwidth, so that a flood builds a queue.
constexpr Nanoseconds kOverloadDuration = 3s;
// A retry of a real flood harms the other flows until it is detected again.
constexpr Nanoseconds kRetryInterval = 30s;

}  // namespace

void OverloadDetector::on_outcome(Instant now, bool is_lost) {
  if (now >= interval_end_) end_interval(now);
  ++packets_;
  lost_ += is_lost;
}

void OverloadDetector::end_interval(Instant now) {
  const bool was_idle = now - interval_end_ > kLossInterval;
  if (was_idle || lost_ <= kMildLoss * packets_) {
    score_ = lossy_intervals_ = 0;
  } else {
    ++lossy_intervals_;
    score_ += lost_ > kHeavyLoss * packets_ ? kHeavyWeight : 1;
  }
  interval_end_ = now + kLossInterval;
  packets_ = lost_ = 0;
  if (score_ < kOverloadScore) return;
  overloaded_until_ = now + kOverloadDuration;
  wants_retry_ = lossy_intervals_ < kOverloadScore && now >= next_retry_;
}

bool OverloadDetector::take_retry(Instant now) {
  if (!wants_retry_ || is_overloaded(now)) return false;
  wants_retry_ = false;
  next_retry_ = now + kRetryInterval;
  return true;
}

}  // namespace ginnel::tunnel_arq

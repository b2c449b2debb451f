#include "proto/tunnel_arq/overload_detector.h"

namespace ginnel::tunnel_arq {
namespace {

// These values are empirical.
constexpr Nanoseconds kLossInterval = 250ms;
constexpr double kMildLoss = 0.05, kHeavyLoss = 0.2;
// Overload is three seconds of mild loss, or one second of heavy loss.
constexpr int kOverloadIntervals = 12, kHeavyWeight = 3;
// Long enough for the congestion controller to find the bandwidth, so that a flood builds a queue.
constexpr Nanoseconds kOverloadDuration = 2s;

}  // namespace

void OverloadDetector::on_outcome(Instant now, bool is_lost) {
  if (now >= interval_end_) {
    const bool was_idle = now - interval_end_ > kLossInterval;
    if (was_idle || lost_ <= kMildLoss * packets_) {
      lossy_intervals_ = 0;
    } else {
      lossy_intervals_ += lost_ > kHeavyLoss * packets_ ? kHeavyWeight : 1;
    }
    if (lossy_intervals_ >= kOverloadIntervals) overloaded_until_ = now + kOverloadDuration;
    interval_end_ = now + kLossInterval;
    packets_ = lost_ = 0;
  }
  ++packets_;
  lost_ += is_lost;
}

}  // namespace ginnel::tunnel_arq

// RTT estimation per RFC 9002 section 5.
#pragma once
#include <algorithm>

#include "base/instant.h"
#include "proto/recovery/tunables.h"

namespace ginnel::recovery {

class RttEstimator {
 public:
  static constexpr Nanoseconds kInitialRtt = kTunables.recovery.initial_rtt;

  explicit RttEstimator(Nanoseconds initial = kInitialRtt)
      : smoothed_rtt_(initial), rttvar_(initial / 2), latest_rtt_(initial) {}

  void add_sample(Nanoseconds sample) {
    latest_rtt_ = sample;
    if (!has_sample_) {
      has_sample_ = true;
      smoothed_rtt_ = sample;
      rttvar_ = sample / 2;
      return;
    }
    const Nanoseconds deviation =
        sample > smoothed_rtt_ ? sample - smoothed_rtt_ : smoothed_rtt_ - sample;
    rttvar_ += (deviation - rttvar_) / 4;
    smoothed_rtt_ += (sample - smoothed_rtt_) / 8;
  }
  bool has_sample() const { return has_sample_; }
  Nanoseconds smoothed_rtt() const { return smoothed_rtt_; }
  Nanoseconds rttvar() const { return rttvar_; }
  Nanoseconds conservative_rtt() const { return std::max(latest_rtt_, smoothed_rtt_); }

 private:
  bool has_sample_ = false;
  Nanoseconds smoothed_rtt_;
  Nanoseconds rttvar_;
  Nanoseconds latest_rtt_;
};

}  // namespace ginnel::recovery

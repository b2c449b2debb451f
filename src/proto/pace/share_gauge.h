// Our share of a path at any rate, from the last twenty or so measurements (gap_probe.h).
//
// Pure; never allocates.
#pragma once
#include <algorithm>
#include <cmath>

#include "base/instant.h"

namespace ginnel::pace {

class ShareGauge {
 public:
  // `share` was measured at `rate`, which is above 0.
  void note(Instant now, double share, double rate) {
    share = std::clamp(share, -kNoise, 1 + kNoise);
    const double off = ++count_ > kFirstOnes ? share - at(rate) : 0;
    was_surprise_ = std::abs(off) > kOffMax;
    if (was_surprise_) share = at(rate) + std::copysign(kOffMax, off);
    shares_ = shares_ * kRemembered + share;
    rates_ = rates_ * kRemembered + rate;
    last_at_ = now;
    last_rate_ = rate;
  }

  bool is_known() const { return count_ > 0; }
  // 0 to 1; 0 if it is not known.
  double at(double rate) const {
    return is_known() ? std::clamp(shares_ / rates_ * rate, 0., 1.) : 0;
  }
  // Measurements should be few: bbr takes what we leave in a gap for its rate, and keeps that for a
  // second.
  bool wants_more(Instant now, double rate) const {
    return count_ < kEnough || was_surprise_ || now - last_at_ >= kLaterEach ||
           std::abs(rate / last_rate_ - 1) >= kOtherRate;
  }

 private:
  static constexpr double kNoise = 0.1;
  static constexpr double kRemembered = 0.94;  // of the earlier ones, at each measurement
  // After the first ones, none counts as further from the others than this.
  static constexpr double kOffMax = 0.3;
  static constexpr std::uint64_t kFirstOnes = 3;
  static constexpr std::uint64_t kEnough = 20;
  static constexpr Nanoseconds kLaterEach = 3s;
  static constexpr double kOtherRate = 0.15;

  double shares_ = 0;  // two sums, which fade
  double rates_ = 0;
  std::uint64_t count_ = 0;
  Instant last_at_{};
  double last_rate_ = 0;
  bool was_surprise_ = false;
};

}  // namespace ginnel::pace

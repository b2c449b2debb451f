// Decides whether IP packets to a peer are managed by the path's transport. They are
// managed from the moment that there is a reason until a hold time has passed without one. Only
// seconds with traffic count, since an idle path proves nothing. The caller removes and withholds
// the reasons that step_aside_policy.h overrules.
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>

#include "proto/recovery/tunables.h"

namespace ginnel::node {

class IpMode {
 public:
  enum Reason : std::uint8_t {
    kLoss,        // loss would limit TCP
    kSaturated,   // this node fills the bottleneck
    kHubRate,     // a relay has a rate limit
    kPrecaution,  // the RTT is high or loss is suspected
  };

  void add(Reason reason) {
    const bool is_measured = reason == kLoss || reason == kSaturated;
    seconds_left_[reason] =
        is_measured ? kTunables.mode.measured_hold_seconds : kTunables.mode.known_hold_seconds;
  }
  void remove(Reason reason) { seconds_left_[reason] = 0; }
  void on_second_with_traffic() {
    for (std::uint8_t& seconds : seconds_left_) {
      if (seconds > 0) --seconds;
    }
  }
  bool has(Reason reason) const { return seconds_left_[reason] > 0; }
  bool is_managed() const { return std::ranges::max(seconds_left_) > 0; }

 private:
  std::array<std::uint8_t, 4> seconds_left_{};
};

}  // namespace ginnel::node

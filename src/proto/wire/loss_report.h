// LOSS_REPORT informs a peer how many of its packets were lost.
//
//   0  sent u32le    4  lost u32le (1..sent)
#pragma once

#include <algorithm>

#include "proto/wire/frame.h"

namespace ginnel::wire {

struct LossReport {
  static constexpr FrameType kType = FrameType::kLossReport;

  std::uint32_t sent = 0;
  std::uint32_t lost = 0;
  double loss_rate() const { return static_cast<double>(lost) / std::max(sent, 1u); }

  static void layout(auto& codec, auto& x) {
    codec(x.sent, x.lost);
    codec.require(x.lost > 0 && x.lost <= x.sent);
  }
  friend bool operator==(const LossReport&, const LossReport&) = default;
};

}  // namespace ginnel::wire

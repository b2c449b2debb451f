// How often a small packet is sent in case of a loss, so that nobody waits for a repetition.
#pragma once
#include <cstdint>

namespace ginnel::repair {

inline constexpr std::uint8_t kCopiesMax = 3;
// Below this loss copies cost more than they help.
inline constexpr double kLossNoticed = 0.003;

// `loss`: 0..1. A packet and all its copies are lost once in 10 000 times, up to a loss of 10 %.
// Each time a round trip of messages waits behind it, and a young estimate of the loss may be far
// too low.
constexpr std::uint8_t copies_for(double loss) {
  return loss < kLossNoticed ? 0 : loss < 0.01 ? 1 : loss < 0.046 ? 2 : kCopiesMax;
}

}  // namespace ginnel::repair

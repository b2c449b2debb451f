#include "proto/pace/yield.h"

#include <algorithm>

namespace ginnel::pace {
namespace {

constexpr double kAboveArrivedMax = 1.25;  // or else the path has become slower
constexpr double kDraining = 1.025;        // so much more arrives than we send

// What one cycle may add to the average. A queue that drains makes up for little.
constexpr double kOverloadMin = -0.02;
constexpr double kOverloadMax = 0.15;
constexpr double kOverloadCycles = 6;
constexpr double kOverloadOfBbr = 0.033;
constexpr double kOverloadOfMany = 0.09;
// At half we hold our rate, so it says little that no more arrives. We bear more overload there.
constexpr double kAboutHalf = 0.45;
constexpr double kOverloadAtHalf = 0.13;
constexpr double kGainsSomething = 1.015;

// In a cycle. bbr needs ten round trips to slow down, so under overload we grow slowly.
constexpr double kGrowthMax = 0.12;
constexpr double kGrowthInOverload = 0.03;

// Others may not notice the overload in the same cycle. Then this alone drains the queue.
constexpr double kKeptAfterOverload = 0.6;
constexpr double kKeptMin = 0.9;  // TCP that begins makes us lose more, but not for long
// Who has more yields more, so that senders like us end with even shares.
constexpr double kYieldOfAll = 0.02;
constexpr double kYieldByShare = 0.07;
constexpr double kTakenBackMax = 1.2;
constexpr double kNearlyHalf = 0.46;

}  // namespace

double Yield::next_rate(const Cycle& cycle) {
  return cycles_left_ > 0 ? make_room(cycle) : std::min(grow(cycle), cycle.wanted);
}

double Yield::grow(const Cycle& cycle) {
  const double missing = std::clamp(1 - cycle.arrived / cycle.rate, kOverloadMin, kOverloadMax);
  overload_ += (missing - overload_) / kOverloadCycles;
  arrived_earlier_ += (cycle.arrived - arrived_earlier_) / kOverloadCycles;
  arrived_lately_ += (cycle.arrived - arrived_lately_) / (kOverloadCycles / 2);
  const bool gains = arrived_lately_ >= arrived_earlier_ * kGainsSomething;
  if (overload_ > (cycle.share < kAboutHalf ? kOverloadOfMany : kOverloadAtHalf) && !gains) {
    cycles_left_ = kCycles;
    rate_before_ = arrived_lately_;
    overload_ = kOverloadOfBbr;
    return cycle.arrived * kKeptAfterOverload;
  }
  if (cycle.arrived > cycle.rate * kDraining) return cycle.rate;  // another sender may be yielding
  const double growth =
      std::clamp(kGrowthMax * (1 - overload_ / kOverloadOfBbr), kGrowthInOverload, kGrowthMax);
  return std::min(cycle.rate * (1 + growth), cycle.arrived * kAboveArrivedMax);
}

double Yield::make_room(const Cycle& cycle) {
  const double carried = std::min(std::clamp(cycle.arrived, cycle.rate * kKeptMin, cycle.rate),
                                  cycle.arrived * kAboveArrivedMax);
  const double rate =
      std::min(carried * (1 - kYieldOfAll - kYieldByShare * cycle.share), cycle.wanted);
  if (cycles_left_ > 1 || cycle.arrived <= cycle.rate * kDraining) --cycles_left_;
  if (cycles_left_ > 0) return rate;
  // The queue has stayed, so we take back some of what we gave.
  is_first_ = false;
  arrived_lately_ = arrived_earlier_ = rate;
  const double half = cycle.share > 0 ? cycle.rate * kNearlyHalf / cycle.share : rate_before_;
  return std::clamp(std::min(rate_before_, half), rate, rate * kTakenBackMax);
}

}  // namespace ginnel::pace

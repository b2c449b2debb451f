// The maximum of a value over the last round trips.
#pragma once
#include <algorithm>
#include <array>

#include "proto/congestion/params.h"

namespace ginnel::congestion {

class MaxFilter {
 public:
  double get() const { return max_; }
  void add(double value) {
    rounds_[0] = std::max(rounds_[0], static_cast<float>(value));
    max_ = std::max(max_, value);
  }
  void advance() {
    std::shift_right(rounds_.begin(), rounds_.end(), 1);
    rounds_[0] = 0;
    max_ = std::ranges::max(rounds_);
  }

 private:
  std::array<float, kParams.max_bw_filter_rounds> rounds_{};
  double max_ = 0;
};

}  // namespace ginnel::congestion

// Minimum of the last kWindowSize samples. Filters queuing delay and process stalls out of RTTs.
#pragma once
#include <algorithm>
#include <array>
#include <optional>

#include "base/instant.h"

namespace ginnel::node {

class WindowedMin {
 public:
  static constexpr std::size_t kWindowSize = 16;

  void add(Nanoseconds sample) { samples_[next_++ % kWindowSize] = sample; }
  std::optional<Nanoseconds> min() const {
    if (next_ == 0) return std::nullopt;
    return *std::min_element(samples_.begin(), samples_.begin() + std::min(next_, kWindowSize));
  }

 private:
  std::array<Nanoseconds, kWindowSize> samples_{};
  std::size_t next_ = 0;
};

}  // namespace ginnel::node

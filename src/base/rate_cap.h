// An exact sliding-window limit of N events. Never allocates.
#pragma once
#include <array>
#include <cstddef>

#include "base/instant.h"

namespace ginnel {

template <std::size_t N>
class RateCap {
 public:
  explicit RateCap(Nanoseconds window) : window_(window) {}

  bool has_capacity(Instant now) const { return count_ < N || now - times_[next_] >= window_; }
  void record(Instant now) {
    times_[next_] = now;
    next_ = (next_ + 1) % N;
    if (count_ < N) ++count_;
  }
  void reset() { count_ = next_ = 0; }

 private:
  Nanoseconds window_;
  std::array<Instant, N> times_{};  // ring buffer; when full, the oldest is at next_
  std::size_t next_ = 0;
  std::size_t count_ = 0;
};

}  // namespace ginnel

// The set of incoming stream numbers seen so far, so that a delayed packet cannot reopen a closed
// stream. Numbers are consecutive from 1, so gaps are temporary.
#pragma once
#include <algorithm>
#include <cstdint>
#include <vector>

namespace ginnel::node {

class SeenKcpStreams {
 public:
  // Numbers this far beyond the first gap are rejected; the sender retransmits.
  static constexpr std::uint32_t kAheadMax = 4096;

  bool contains(std::uint32_t number) const {
    return number <= contiguous_ || std::ranges::binary_search(out_of_order_, number);
  }
  // Returns false if `number` is too far ahead.
  bool add(std::uint32_t number) {
    if (contains(number)) return true;
    if (number - contiguous_ > kAheadMax) return false;
    if (number != contiguous_ + 1) {
      out_of_order_.insert(std::ranges::lower_bound(out_of_order_, number), number);
      return true;
    }
    auto next = out_of_order_.begin();
    for (++contiguous_; next != out_of_order_.end() && *next == contiguous_ + 1; ++next)
      ++contiguous_;
    out_of_order_.erase(out_of_order_.begin(), next);
    return true;
  }

 private:
  std::uint32_t contiguous_ = 0;             // all numbers up to this one were seen
  std::vector<std::uint32_t> out_of_order_;  // sorted; all > contiguous_ + 1
};

}  // namespace ginnel::node

// Tracks a counter's increase between calls. Stores only the low 32 bits, since a hub has several
// per peer.
#pragma once
#include <cstdint>
#include <utility>

namespace ginnel::node {

class CounterDelta {
 public:
  std::uint32_t update(std::uint64_t total) {
    const auto low = static_cast<std::uint32_t>(total);
    return low - std::exchange(last_, low);
  }

 private:
  std::uint32_t last_ = 0;
};

}  // namespace ginnel::node

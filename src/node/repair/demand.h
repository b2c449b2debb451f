// How fast a session sends and receives.
//
// Never allocates.
#pragma once
#include <cstdint>
#include <utility>

#include "base/instant.h"

namespace ginnel::node {

struct Demand {
  // A few times a second, with all bytes so far. `now` is later than the last time.
  void note(Instant now, std::uint64_t sent, std::uint64_t received) {
    const std::chrono::duration<float> time = now - std::exchange(at_, now);
    out = more(sent_, sent) / time.count();
    in = more(received_, received) / time.count();
  }

  float out = 0, in = 0;  // bytes per second, between the last two notes

 private:
  static float more(std::uint32_t& last, std::uint64_t total) {
    const auto low = static_cast<std::uint32_t>(total);
    return static_cast<float>(low - std::exchange(last, low));
  }

  Instant at_{-1};
  std::uint32_t sent_ = 0, received_ = 0;  // the low bits: a hub has this for many peers
};

}  // namespace ginnel::node

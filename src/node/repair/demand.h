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
    const std::chrono::duration<double> time = now - std::exchange(at_, now);
    out = static_cast<double>(sent - std::exchange(sent_, sent)) / time.count();
    in = static_cast<double>(received - std::exchange(received_, received)) / time.count();
  }

  double out = 0, in = 0;  // bytes per second, between the last two notes

 private:
  Instant at_{-1};
  std::uint64_t sent_ = 0, received_ = 0;
};

}  // namespace ginnel::node

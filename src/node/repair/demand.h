// How fast a session sends and receives.
//
// Never allocates.
#pragma once
#include <cstdint>
#include <utility>

#include "base/instant.h"
#include "node/growth.h"

namespace ginnel::node {

struct Demand {
  // A few times a second, with all bytes so far. `now` is later than the last time.
  void note(Instant now, std::uint64_t sent, std::uint64_t received) {
    const std::chrono::duration<float> time = now - std::exchange(at_, now);
    out = static_cast<float>(sent_.take(sent)) / time.count();
    in = static_cast<float>(received_.take(received)) / time.count();
  }

  float out = 0, in = 0;  // bytes per second, between the last two notes

 private:
  Instant at_{-1};
  Growth sent_, received_;
};

}  // namespace ginnel::node

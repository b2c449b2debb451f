#pragma once

#include <cstdlib>
#include <string>

#include "base/testing/sweep.h"

namespace ginnel::sim {

// Returns the number of seeds that GINNEL_UPLINK_SEEDS requests, and else the size of the sweep.
inline int uplink_seeds(int quick, int full) {
  const char* const requested = std::getenv("GINNEL_UPLINK_SEEDS");
  return requested ? std::stoi(requested) : sweep_size(quick, full);
}

}  // namespace ginnel::sim

// Sizes of the tests that repeat a scenario with many seeds or parameters.
#pragma once
#include <cstdlib>

namespace ginnel {

// Returns `quick` if GINNEL_QUICK_SWEEPS=1, which is the default of `./dev test`, and else `full`.
template <class T>
T sweep_size(T quick, T full) {
  const char* const setting = std::getenv("GINNEL_QUICK_SWEEPS");
  return setting && *setting == '1' ? quick : full;
}

}  // namespace ginnel

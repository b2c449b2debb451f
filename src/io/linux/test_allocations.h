// For tests: counts the calls of operator new, to check that a hot path never allocates.
#pragma once
#include <cstddef>

namespace ginnel::io {

std::size_t allocations();

}  // namespace ginnel::io

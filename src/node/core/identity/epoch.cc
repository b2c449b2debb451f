#include "node/core/identity/epoch.h"

#include <algorithm>

namespace ginnel::node {

std::uint64_t next_epoch(std::optional<std::uint64_t> last, Wall wall) {
  const auto time = static_cast<std::uint64_t>(std::max<std::int64_t>(wall.ns / 1000, 1));
  // A corrupt file may hold UINT64_MAX, which has no successor.
  if (!last || *last == UINT64_MAX) return time;
  return std::max(*last + 1, time);
}

}  // namespace ginnel::node

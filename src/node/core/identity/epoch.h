// Returns the epoch for a new incarnation: the wall time in microseconds, or `last + 1` if that is
// greater. This keeps epochs unique after lost or restored state, or a clock rollback.
//
// Peers order incarnations by handshake rather than by epoch, so a lower epoch never locks a node
// out.
#pragma once
#include <cstdint>
#include <optional>

#include "base/instant.h"

namespace ginnel::node {

std::uint64_t next_epoch(std::optional<std::uint64_t> last, Wall wall);

}  // namespace ginnel::node

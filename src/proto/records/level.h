// The network level says which formats the network may store, like etcd's cluster version. A new
// release reads more formats than the previous one, but writes them only after an admin has raised
// the level. Until then, any node can be rolled back. See docs/design/compatibility.md.
#pragma once
#include <cstdint>

namespace ginnel::records {

using Level = std::uint32_t;

// The formats of 0.3. A network without a level record has this level.
inline constexpr Level kBaseLevel = 1;
// The level of new networks, and the highest that this release can read.
inline constexpr Level kNewestLevel = 3;

}  // namespace ginnel::records

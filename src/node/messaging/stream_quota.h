// Limits a node's byte streams, and shares them among peers and channels.
#pragma once
#include <algorithm>
#include <cstdint>
#include <string>

#include <ginnel/id.h>

#include "base/fair_share.h"

namespace ginnel::node {

// An idle stream needs a few kilobytes, but its peer can fill its smallest buffers in every layer,
// which takes up to about 200 kB. Streams should then still leave half of the memory free. The
// upper bound lets the resets of all streams fit into the control window at once.
constexpr std::size_t streams_for_memory(std::uint64_t memory_bytes) {
  constexpr std::uint64_t kBytesPerStream = 384 << 10;
  return static_cast<std::size_t>(
      std::clamp<std::uint64_t>(memory_bytes / kBytesPerStream, 256, 32'768));
}

using StreamQuota = FairQuota<Id, std::string>;

}  // namespace ginnel::node

// The totals of all forwarding threads.
#pragma once
#include <array>
#include <cstdint>

#include "dataplane/drop.h"

namespace ginnel::dataplane {

struct ForwardingCounters {
  std::array<std::uint64_t, static_cast<std::size_t>(Drop::kCount)> drops{};
  std::uint64_t send_drops = 0;       // messages; socket full
  std::uint64_t tun_write_drops = 0;  // packets
  std::uint64_t items_dropped = 0;    // control queue full
  std::uint64_t relayed_bytes = 0;
};

}  // namespace ginnel::dataplane

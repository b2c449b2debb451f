// Shares a pool, such as streams or descriptors, among peers and ports whose number is unknown.
//
// Fixed shares would be too small for one busy pair of nodes. Instead, the more a claimant already
// has, the more it must leave free (Choudhury and Hahne, "Dynamic Queue Length Thresholds for
// Shared-Memory Packet Switches", 1998). One peer gets 76 % of the pool on one port. It can then
// still reach its other ports, and other peers can still reach that port.
#pragma once
#include <cstddef>

namespace ginnel {

struct ShareUsage {
  std::size_t of_peer_on_port = 0;
  std::size_t of_peer = 0;
  std::size_t of_port = 0;
};

// A claimant with this usage may take another unit only if more than the result is free.
constexpr std::size_t left_for_others(const ShareUsage& usage) {
  return (8 * usage.of_peer_on_port + usage.of_peer + usage.of_port) / 32;
}

}  // namespace ginnel

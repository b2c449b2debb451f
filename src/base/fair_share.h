// Shares a pool, such as streams or descriptors, among peers and ports whose number is unknown.
//
// Fixed shares would be too small for one busy pair of nodes. Instead, the more a claimant already
// has, the more it must leave free (Choudhury and Hahne, "Dynamic Queue Length Thresholds for
// Shared-Memory Packet Switches", 1998). One peer gets 76 % of the pool on one port. It can then
// still reach its other ports, and other peers can still reach that port.
#pragma once
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/per_peer_quota.h"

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

// Counts the units of such a pool that are in use.
template <class Peer, class Port>
class FairQuota {
 public:
  bool has_capacity(std::size_t limit, const Peer& peer, const Port& port) const {
    const ShareUsage share{.of_peer_on_port = usage(peer, port),
                           .of_peer = by_peer_.usage(peer),
                           .of_port = by_port_.usage(port)};
    return by_peer_.total_usage() + left_for_others(share) < limit;
  }
  void add(const Peer& peer, const Port& port) {
    by_both_.add({peer, port});
    by_peer_.add(peer);
    by_port_.add(port);
  }
  void remove(const Peer& peer, const Port& port) {
    by_both_.remove({peer, port});
    by_peer_.remove(peer);
    by_port_.remove(port);
  }
  std::size_t usage(const Peer& peer, const Port& port) const {
    return by_both_.usage(std::pair(peer, port));
  }

 private:
  PerPeerQuota<std::pair<Peer, Port>> by_both_{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
  PerPeerQuota<Peer> by_peer_{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
  PerPeerQuota<Port> by_port_{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
};

}  // namespace ginnel

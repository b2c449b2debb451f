#include "node/members/gossip/ring.h"

#include <iterator>

namespace ginnel::node {
namespace {

// Walks the ring from `it`, visiting at most `remaining` nodes.
template <class Iterator>
void collect(Iterator it, const Iterator& begin, const Iterator& end, std::size_t remaining,
             const Id& self, const std::function<bool(const Peer&)>& is_eligible,
             std::set<Id>& out) {
  for (std::size_t found = 0; remaining > 0 && found < kRingNeighbors; --remaining) {
    if (it == end) it = begin;
    const auto& [id, peer] = *it++;
    if (id == self || id.is_hub() || !is_eligible(peer)) continue;
    out.insert(id);
    ++found;
  }
}

}  // namespace

std::set<Id> ring_neighbors(const Id& self, const std::map<Id, Peer>& peers,
                            const std::function<bool(const Peer&)>& is_eligible) {
  std::set<Id> out;
  if (self.is_hub()) return out;
  collect(peers.upper_bound(self), peers.begin(), peers.end(), peers.size(), self, is_eligible,
          out);
  const auto before = std::make_reverse_iterator(peers.lower_bound(self));
  collect(before, peers.rbegin(), peers.rend(), peers.size(), self, is_eligible, out);
  return out;
}

}  // namespace ginnel::node

// A node's neighbors on the ring of Ids, which determine whom it probes. The relation is symmetric
// if both nodes see the same peers.
#pragma once
#include <functional>
#include <map>
#include <set>

#include "node/core/directory.h"

namespace ginnel::node {

// The number of neighbors on each side of a node.
inline constexpr std::size_t kRingNeighbors = 3;

// Returns the kRingNeighbors eligible non-hub peers after `self` and as many before it, with
// wraparound.
std::set<Id> ring_neighbors(const Id& self, const std::map<Id, Peer>& peers,
                            const std::function<bool(const Peer&)>& is_eligible);

}  // namespace ginnel::node

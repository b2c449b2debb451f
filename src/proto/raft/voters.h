// Chooses the voters and plans the configuration changes that lead there.
//
// The voter set depends only on the member list, never on reachability. Otherwise both sides of a
// partition could form a quorum.
#pragma once
#include <functional>

#include "proto/raft/configuration.h"

namespace ginnel::raft {

// Returns true if `to` has an eligible leader, and every quorum of `from` intersects every quorum
// of `to` (QuorumsOverlap in MongoRaftReconfig).
bool is_safe_conf_change(const Members& from, const Members& to);

// Returns the next step toward the target voters: an odd number, oldest hubs first, with a witness
// only to break ties. Returns nullopt if there is nothing to do or a new voter is offline.
std::optional<Members> next_conf_change(const Members& members,
                                        const std::function<bool(const Id&)>& is_online);

// With exactly two hubs and no witness, returns the non-voter. While partitioned, it may act as
// Master without a fencing token, concurrently with the real one.
std::optional<Id> provisional_leader(const Members& members);

}  // namespace ginnel::raft

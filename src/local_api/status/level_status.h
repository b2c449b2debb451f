// Which nodes are ready for the newest network level. Event loop thread only.
#pragma once
#include "proto/records/registry.h"

namespace ginnel::node {
class Node;
}

namespace ginnel {

enum class LevelReadiness : std::uint8_t { kReady, kTooOld, kNotSeen };

// Judges by the release that the node last reported to a hub. That is only the node's word, but a
// false one merely gets it excluded or makes the admin use --force.
LevelReadiness readiness_of(const node::Node& node, const Id& member);
// The members that would notice an exclusion: those with access, except for ephemeral nodes that
// are offline, which do not return. Requires the history.
std::vector<records::Member> members_with_access(const node::Node& node);

}  // namespace ginnel

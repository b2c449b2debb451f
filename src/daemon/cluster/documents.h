// JSON and text formatting of cluster members and events.
#pragma once
#include <string>

#include "local_api/doc/cluster.h"
#include "local_api/doc/events.h"
#include "proto/swim/agent.h"

namespace ginnel::gossip {

// A simultaneous reading of the monotonic and wall clocks.
struct ClockReading {
  Instant now;
  Wall wall;
};
ClockReading read_clocks();

std::string_view state_name(swim::State state);  // "alive", "suspect", "failed", "left"
std::string_view op_name(swim::serf::KeyOp op);  // "install", "use", "rm", "ls"

// Response body for commands with no result.
inline constexpr const char* kOk = R"({"v":1})";

doc::Member member_document(const swim::MemberInfo& member, const swim::Agent& agent,
                            const ClockReading& at);

// Returns nullopt for events that are not shown to users. EventLog sets the time.
std::optional<doc::ClusterEvent> event_document(const swim::AgentEvent& event,
                                                const swim::Agent& agent, const ClockReading& at);

// For example "fail s2 127.0.0.2:7946, reported by s1".
std::string describe_event(const doc::ClusterEvent& event);
// describe_event() prefixed with the time of day.
std::string format_event_line(const doc::ClusterEvent& event);

}  // namespace ginnel::gossip

// The timeouts that follow from the heartbeat interval between a node and its hub.
#pragma once
#include <algorithm>

#include "base/instant.h"

namespace ginnel::node {

// Keeps a NAT mapping open, since many expire after 30 s.
inline constexpr Nanoseconds kNatKeepalive = 25s;

// How long nodes take to return after a hub's outage. An idle node retries every 60 s.
inline constexpr Nanoseconds kReconnectGrace = 75s;

// How long a restarted hub collects certificates; see EnrollmentServer.
// Nodes reconnect within 4 s: up to 2 s until their next heartbeat, plus 1.5 s for three attempts.
inline constexpr Nanoseconds kResyncDuration = 5s;

// How long a node repeats an unanswered heartbeat before it considers the hub lost.
constexpr Nanoseconds response_timeout(Nanoseconds heartbeat) {
  return std::clamp<Nanoseconds>(2 * heartbeat, 2s, 10s);
}

// The silence after which a hub considers a node offline. Covers at least four retransmissions.
constexpr Nanoseconds registration_timeout(Nanoseconds heartbeat) {
  return heartbeat + std::clamp<Nanoseconds>(heartbeat + 500ms, 2500ms, 10s);
}

// The silence after which another machine may take over a session without a duplicate-identity
// check.
constexpr Nanoseconds takeover_delay(Nanoseconds heartbeat) {
  return registration_timeout(heartbeat) + 500ms;
}

}  // namespace ginnel::node

// A path through a relay. It is usable without validation, but is probed for RTT and liveness.
#pragma once
#include <ginnel/types.h>

#include "base/core.h"
#include "proto/path/measurement_budget.h"
#include "proto/path/probed_path.h"

namespace ginnel::path {

// The path that carries data to the peer.
struct SelectedPath {
  PathId path;        // kSocket or a relay
  Endpoint endpoint;  // of the peer, or of the relay
  PathKind kind = PathKind::kNone;
  friend bool operator==(const SelectedPath&, const SelectedPath&) = default;
};

// A node that can relay to the peer.
struct Relay {
  PathId path;        // not kSocket
  Endpoint endpoint;  // of the relay
  // WireGuard, relay, UDP and IP overhead.
  std::size_t overhead_bytes = 96;
  bool is_hub = true;
  double rate = kUnlimitedRate;  // as advertised, in bytes per second
  // If false, the relay is only for signaling.
  bool carries_traffic() const { return rate > 0; }
};

struct RelayPath : ProbedPath {
  static constexpr Nanoseconds kProbeInterval = 10s;  // while in use
  static constexpr Nanoseconds kDeadProbeInterval = 2s;
  static constexpr Nanoseconds kNominateInterval = 200ms;
  static constexpr int kNominateMax = 5;  // after that, rely on the peer's own timeout

  SelectedPath route() const { return {relay.path, relay.endpoint, PathKind::kRelayUdp}; }
  Estimate estimate(Instant now) const {
    Estimate out = monitor.estimate(now);
    out.capacity = std::min(out.capacity, relay.rate);
    if (!relay.carries_traffic()) out.health = std::max(out.health, Health::kDoubtful);
    return out;
  }
  Instant next_probe(Instant now, bool is_selected, double stretch) const {
    const auto last = monitor.last_probe(), since = monitor.awaiting_reply_since();
    if (!last || nominations == kNominateMax) return {};
    if (nominations > 0) return *last + kNominateInterval;
    if (monitor.health(now) == Health::kDead) return *last + kDeadProbeInterval;
    if (is_selected && since) return std::max(*since, *last) + 400ms;
    return *last + stretched(kProbeInterval, stretch);
  }

  Relay relay;
  int nominations = 0;  // probes that are yet to announce this path
};

}  // namespace ginnel::path

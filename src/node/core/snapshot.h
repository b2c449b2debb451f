// Point-in-time node state for the `status`, `peers`, `hubs` and `why` commands.
#pragma once
#include <ginnel/error.h>
#include <ginnel/types.h>

#include <string>
#include <vector>

#include "base/address.h"
#include "base/instant.h"
#include "proto/stun/nat_class.h"

namespace ginnel::node {

std::chrono::system_clock::time_point to_time_point(Wall wall);

struct HubStatus {
  Id id;
  std::string name;
  PeerState state = PeerState::kDown;
  std::optional<Nanoseconds> rtt;
  std::string endpoint;              // empty if unknown
  std::string via{};                 // relaying hub; empty if direct
  std::string moved_from{};          // previous endpoint since startup, if any
  std::optional<Error> diagnosis{};  // why it is offline
};

// One of the paths that a session compares.
struct PathCost {
  std::string via;  // the relay's name; empty for the direct path
  Nanoseconds rtt{};
  double loss = 0;  // per round trip
  Nanoseconds cost{};
  Nanoseconds age{};  // of the measurement
  bool is_selected = false;
  bool carries_less = false;  // avoided because of its throughput
};

// Frequently changing peer fields, cheap enough to poll every second.
struct PeerActivity {
  Id id;
  std::string name;  // only for WireGuard clients, whose Id is nil
  PeerState state = PeerState::kDown;
  std::uint64_t rx_bytes = 0;
  std::uint64_t tx_bytes = 0;
};

struct StatusSnapshot {
  std::string network;
  Id id;
  std::string name;
  std::vector<std::string> addresses;
  std::string session_key;  // WireGuard public key, base64
  stun::NatClass nat;
  // "ok", "blocked" or "slow" (hubs reached over TCP), "silent" (no responses), or "unknown".
  std::string_view udp;
  std::vector<HubStatus> hubs;
  std::vector<PeerInfo> peers;
  bool uses_shared_secret = false;
};

}  // namespace ginnel::node

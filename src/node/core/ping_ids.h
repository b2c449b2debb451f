// PING ids reserved for internal probes. `ginnel ping` never uses them.
#pragma once
#include <cstdint>

namespace ginnel::node {

inline constexpr std::uint64_t kMtuProbeId = UINT64_MAX;           // path MTU discovery
inline constexpr std::uint64_t kRouterProbeId = UINT64_MAX - 2;    // subnet router liveness
inline constexpr std::uint64_t kLivenessProbeId = UINT64_MAX - 3;  // see PeerTimeout
inline constexpr std::uint64_t kReservedPingIdMin = kLivenessProbeId;

}  // namespace ginnel::node

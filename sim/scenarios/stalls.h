// Measures how long delivery stalls after a fault. One node sends acknowledged messages at a
// constant rate; the stall is the longest gap between deliveries.
//
//   const Stall stall = measure_stall({.fault = StallFault::kSenderRoams, .seed = 1});
#pragma once
#include <array>
#include <string_view>

#include "base/instant.h"

namespace ginnel::sim {

enum class StallFault : std::uint8_t {
  kSenderRoams,     // break-before-make network change
  kReceiverRoams,   // same, for the side that only sends ACKs
  kInterfaceSwap,   // make-before-break, with a 1 s overlap
  kSilentCut,       // the direct path becomes a black hole
  kNatRebind,       // the sender's NAT loses its mappings
  kNatAddress,      // the sender's NAT changes its external address
  kHubRestart,      // the only hub is killed and started again a second later
  kSenderSleeps,    // for a minute; measured from resume
  kReceiverSleeps,  // likewise
  kMtuDrop,         // the sender's link MTU drops to 1280
  kCount,
};
inline constexpr std::size_t kStallFaults = static_cast<std::size_t>(StallFault::kCount);
std::string_view stall_fault_name(StallFault fault);

enum class RouteKind : std::uint8_t { kDirect, kRelayed };

struct StallCase {
  StallFault fault = StallFault::kSenderRoams;
  RouteKind route = RouteKind::kDirect;
  std::uint64_t seed = 1;  // also selects the fault time and which nodes use a data plane
};

struct Stall {
  bool used_expected_path = false;
  Nanoseconds longest{0};
  std::size_t sent = 0;
  std::size_t failed = 0;  // failed or never completed
  std::size_t duplicated = 0;
};

Stall measure_stall(const StallCase& test_case);

}  // namespace ginnel::sim

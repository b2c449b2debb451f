// The classes of traffic that may currently be sent on a path, for callers that share it.
#pragma once
#include <cstdint>

#include "base/instant.h"

namespace ginnel::congestion {

struct SendPermit {
  bool allows_bulk = false;     // any packet
  bool allows_urgent = false;   // packets of sparse, latency-sensitive flows
  bool is_lossy = false;        // packets were lost recently
  std::uint32_t bdp_bytes = 0;  // 0 if unknown
  Nanoseconds min_rtt{0};       // 0 if unknown
};

}  // namespace ginnel::congestion

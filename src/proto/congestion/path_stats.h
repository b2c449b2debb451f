// Path measurements reported by PathTransport.
#pragma once
#include <cstdint>

#include "base/instant.h"

namespace ginnel::congestion {

struct PathStats {
  double rate = 0;          // bandwidth in bytes per second; 0 if unknown
  Nanoseconds min_rtt{0};   // 0 if unknown
  Nanoseconds base_rtt{0};  // the same, without the queue of other flows
  Nanoseconds smoothed_rtt{0};
  double loss = 0;               // 0..1, over about the last 1000 packets
  double random_loss = 0;        // the part of the loss that no full queue explains
  double loss_burst_length = 1;  // mean, in packets
  std::uint64_t packets_sent = 0;
  std::uint64_t packets_lost = 0;  // excludes spurious losses
  std::size_t bytes_in_flight = 0;
  Instant saturated_at{};  // last rate sample that was not app-limited
};

}  // namespace ginnel::congestion

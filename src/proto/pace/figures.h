// What a Pace knows about its path.
#pragma once
#include <cstdint>

#include "base/instant.h"

namespace ginnel::pace {

struct Figures {
  double rate = 0;               // bytes per second that the path carries; 0: not known yet
  Nanoseconds shortest_trip{0};  // 0: not known yet
  Nanoseconds usual_trip{0};
  double loss = 0;       // 0..1, of the last thousand packets or so
  double link_loss = 0;  // the same, without what a full queue may have dropped
  double burst = 1;      // so many packets in a row are lost then, on average
  std::uint64_t packets_sent = 0;
  std::uint64_t packets_lost = 0;  // without those that came late
  std::size_t bytes_in_flight = 0;
  bool has_pauses = false;  // pauses.h
  Instant full_at{};        // there had been more to send than the pace allows, for some time
};

// What another sender has found out about the same path.
struct Known {
  double rate = 0;  // bytes per second that arrived; 0: nothing is known
  Nanoseconds shortest_trip{0};
  bool is_full = false;     // a queue stands, so there is no more to find
  bool has_pauses = false;  // pauses.h
};

}  // namespace ginnel::pace

// Five minutes of per-peer throughput, so that graphs are filled as soon as the web UI opens. Uses
// about 600 bytes per active peer.
#pragma once
#include <ginnel/id.h>

#include <array>
#include <map>
#include <string>

#include "base/instant.h"

namespace ginnel {

class RateHistory {
 public:
  static constexpr std::chrono::seconds kStep{5};
  static constexpr std::int64_t kSteps = 60;
  static constexpr std::size_t kSeriesMax = 256;
  // Lower rates (bits per second) are just heartbeats and gossip, and are ignored.
  static constexpr double kIdleRate = 8000;

  // WireGuard clients have a nil Id and are keyed by name.
  using Peer = std::pair<Id, std::string>;

  // Records one second of traffic, in bits per second.
  void add(Instant now, const Peer& peer, double rx, double tx);
  void expire(Instant now);
  // Completed steps, oldest first. Beyond the busiest kSeriesMax peers, "(other)" has the sum.
  //
  //   {"v":1,"step":5,"peers":{ID or NAME:{"rx":[…],"tx":[…]}}}
  std::string document(Instant now) const;

 private:
  struct Bits {
    float rx = 0;
    float tx = 0;
  };
  struct Entry {
    std::int64_t newest = 0;               // step number
    std::array<Bits, kSteps + 1> steps{};  // [i] is the step `newest - i`
  };
  std::map<Peer, Entry> entries_;
};

}  // namespace ginnel

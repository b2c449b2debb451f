// Spaces packets at a given rate (RFC 9002 section 7.7). Packets are released in short bursts to
// limit timer overhead.
//
// Time that is lost because the host did not run is made up afterward. Otherwise the path would
// deliver less than the pacing rate, and the bandwidth estimate would fall again and again.
#pragma once
#include <cstddef>

#include "base/instant.h"

namespace ginnel::congestion {

class Pacer {
 public:
  // `rate` is in bytes per second. `has_more` means that the next packet waits only for the pacer.
  void on_packet_sent(Instant now, std::size_t bytes, double rate, bool has_more);
  // Call when the next packet waits for the congestion window.
  void on_blocked() { had_more_ = false; }
  Instant next_send() const { return next_burst_at_; }
  // When the packets sent so far have passed a bottleneck of the pacing rate.
  Instant free_at() const { return free_at_; }

 private:
  Instant free_at_{};
  Instant next_burst_at_{};
  Nanoseconds lag_{0};  // sending time that has yet to be made up
  bool had_more_ = false;
};

}  // namespace ginnel::congestion

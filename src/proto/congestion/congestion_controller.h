// The interface between a path's transport and its congestion control algorithm. Rates are in bytes
// per second.
#pragma once
#include "proto/recovery/sent_packet_tracker.h"

namespace ginnel::congestion {

class CongestionController {
 public:
  virtual ~CongestionController() = default;

  // Returns a value that comes back in the next packet's outcome.
  virtual std::uint8_t mark() const = 0;
  // An ACK frame causes these calls in this order: one if it has an RTT sample, one for each packet
  // that it shows to be acknowledged or lost, and one for the frame. A timer can reveal losses too.
  virtual void on_rtt_sample(Instant now, const recovery::RateSample& sample) = 0;
  virtual void on_outcome(const recovery::PacketOutcome& outcome) = 0;
  virtual void on_ack(Instant now, const recovery::RateSample& sample, std::size_t in_flight) = 0;

  virtual double pacing_rate() const = 0;  // always positive
  virtual std::size_t cwnd() const = 0;    // bytes

  struct Model {
    double bandwidth = 0;  // 0 if unknown
    Nanoseconds min_rtt{0};
    Nanoseconds base_rtt{0};
    double random_loss = 1;  // 1 if unknown
  };
  virtual Model model() const = 0;
};

}  // namespace ginnel::congestion

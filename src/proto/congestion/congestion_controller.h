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
  // Called for each acknowledged or lost packet, before on_ack() for the frame that revealed it.
  virtual void on_outcome(const recovery::PacketOutcome& outcome) = 0;
  virtual void on_ack(Instant now, const recovery::RateSample& sample, std::size_t in_flight) = 0;

  virtual double pacing_rate() const = 0;  // always positive
  virtual std::size_t cwnd() const = 0;    // bytes

  struct Model {
    double bandwidth = 0;  // 0 if unknown
    Nanoseconds min_rtt{0};
    double random_loss = 1;  // 1 if unknown
  };
  virtual Model model() const = 0;
};

}  // namespace ginnel::congestion

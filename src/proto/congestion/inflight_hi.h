// A limit on the window while the bottleneck's queue overflows, like BBRv3's inflight_hi.
//
// Deviation: BBRv3 tolerates 2% loss, at which CUBIC has long starved. This limit instead falls and
// rises like CUBIC's window (RFC 9438), so that a path takes about the share of one TCP connection.
#pragma once
#include <limits>
#include <optional>

#include "base/instant.h"

namespace ginnel::congestion {

class InflightHi {
 public:
  // Adds a packet that met a full queue, on a path that loses `random_loss` of all packets anyway.
  void add(bool is_lost, double random_loss);
  // Returns true if the queue has overflowed since the last call, at most once per round trip.
  bool take_congestion_event(Instant now, Nanoseconds rtt);
  // In bytes.
  struct Overflow {
    double inflight = 0;
    double bdp = 0;    // the part of `inflight` that is not queued
    double floor = 0;  // also bounds later reductions, until the limit expires
  };
  void reduce(Instant now, const Overflow& overflow);
  void on_ack(Instant now, double acked);

  bool is_set() const { return limit_.has_value(); }
  double bytes() const { return limit_ ? limit_->bytes : std::numeric_limits<double>::infinity(); }

 private:
  struct Limit {
    double bytes = 0;
    double floor = 0;
    // As in RFC 9438.
    double w_max = 0;
    double w_est = 0;
    double k = 0;  // seconds
    Instant epoch_start{};
  };

  // Lost packets beyond, and short of, what random loss could explain.
  double excess_ = 0;
  double shortfall_ = 0;
  bool has_overflowed_ = false;
  std::optional<Limit> limit_;
};

}  // namespace ginnel::congestion

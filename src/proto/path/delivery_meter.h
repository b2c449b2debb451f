// Measures a session's throughput in its busier direction, from the counters of both ends. Rates
// are in bytes per second.
#pragma once
#include <vector>

#include "base/instant.h"
#include "proto/path/wire.h"

namespace ginnel::path {

class DeliveryMeter {
 public:
  static constexpr Nanoseconds kWindow = 1800ms;

  // Call a few times per second.
  void update(Instant now, const Traffic& local, const Traffic& remote);
  bool is_outbound() const { return is_outbound_; }
  double offered() const;  // reacts to an increase at once
  double delivered() const { return average_.received; }
  double latest_delivered() const { return latest_.received; }  // since the previous update()
  bool is_rising() const;
  // Whether more than a fifth of the data does not arrive.
  bool is_overloaded() const { return average_.received < 0.8 * average_.sent; }
  double loss() const { return average_.sent > 0 ? 1 - average_.received / average_.sent : 0; }

 private:
  struct Reading {
    Instant at;
    Traffic local, remote;
  };
  struct Rates {
    double sent = 0, received = 0;
  };
  Rates rates_since(const Reading& from, bool is_outbound) const;

  std::vector<Reading> readings_;
  Rates average_, latest_;
  bool is_outbound_ = false;
};

}  // namespace ginnel::path

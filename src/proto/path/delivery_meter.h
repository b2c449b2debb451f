// Measures a session's throughput from the counters of both ends. Rates are in bytes per second,
// and are the sum of both directions.
#pragma once
#include <algorithm>
#include <chrono>
#include <optional>
#include <vector>

#include "base/instant.h"
#include "proto/path/wire.h"

namespace ginnel::path {

class DeliveryMeter {
 public:
  static constexpr Nanoseconds kWindow = 3s;

  // Call a few times per second.
  void update(Instant now, const Traffic& local, const Traffic& remote) {
    const Reading reading{
        now, static_cast<double>(local.sent_bytes) + static_cast<double>(remote.sent_bytes),
        static_cast<double>(local.received_bytes) + static_cast<double>(remote.received_bytes)};
    std::erase_if(readings_, [&](const Reading& old) {
      return now - old.at > kWindow || old.sent > reading.sent || old.received > reading.received;
    });
    readings_.push_back(reading);
  }
  // Reacts to an increase at once.
  double offered() const {
    if (readings_.size() < 2) return 0;
    return std::max(rate(readings_.front(), &Reading::sent),
                    rate(readings_[readings_.size() - 2], &Reading::sent));
  }
  double delivered() const {
    return readings_.empty() ? 0 : rate(readings_.front(), &Reading::received);
  }
  // Whether more than a fifth of the data does not arrive.
  bool is_overloaded() const {
    return !readings_.empty() && delivered() < 0.8 * rate(readings_.front(), &Reading::sent);
  }

 private:
  struct Reading {
    Instant at;
    double sent = 0;
    double received = 0;
  };
  // Responses may arrive in a burst, which must not look like a high rate.
  double rate(const Reading& from, double Reading::* counter) const {
    const std::chrono::duration<double> time =
        std::max<Nanoseconds>(readings_.back().at - from.at, 500ms);
    return (readings_.back().*counter - from.*counter) / time.count();
  }

  std::vector<Reading> readings_;
};

}  // namespace ginnel::path

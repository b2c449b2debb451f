// Watches a session's managed bulk traffic, and reports when repair does not pay for it: by the
// rule in traffic_period.h, or because its loss disappeared in a JointSlowdown. Afterward, it
// watches whether the unmanaged traffic keeps up. Rates are in bytes per second.
//
// Not thread-safe. Never allocates.
#pragma once
#include <cstdint>
#include <optional>

#include "node/core/session_state/joint_slowdown.h"
#include "node/core/session_state/traffic_period.h"
#include "proto/congestion/path_stats.h"

namespace ginnel::node {

class BenefitMonitor {
 public:
  struct Sample {
    std::uint64_t session = 0;        // as in JointSlowdown::nominate()
    std::uint64_t ip_bytes = 0;       // cumulative; sent IP packets, without the overhead of repair
    std::uint64_t node_ip_bytes = 0;  // the same, for all sessions
    std::uint64_t all_bytes = 0;      // cumulative; everything that the session sent
    bool has_backlog = false;         // of managed IP packets
    congestion::PathStats path{};
  };
  struct RateLimit {
    double rate = 0;
    Instant until;
  };
  enum class Outcome : std::uint8_t {
    kKeptUp,     // or not known yet
    kDisplaced,  // the traffic has slowed down, and other sessions have taken its place
    kSlowed,     // and none has; it may also have ended
  };

  // Call one of these several times per second, with a strictly increasing `now`. The first returns
  // true if repair should step aside, and only then may the second be called.
  bool update_managed(Instant now, const Sample& sample, JointSlowdown& slowdown);
  Outcome update_unmanaged(Instant now, const Sample& sample, Nanoseconds rtt);
  // Forgets all measurements.
  void reset() { *this = {}; }

  // Whether the verdict came from a slowdown.
  bool was_congested() const { return was_congested_; }
  // Whether this session has loss, and a slowdown is about to test it or has just done so.
  bool is_being_tested() const { return is_being_tested_; }
  // Set during a slowdown. The caller must apply it to the path.
  std::optional<RateLimit> rate_limit() const;

 private:
  enum class Phase : std::uint8_t { kWarmUp, kFirstPeriod, kMeasured };
  struct Counters {
    Instant at;
    std::uint64_t ip_bytes = 0, node_ip_bytes = 0, all_bytes = 0, packets = 0, lost = 0;
  };
  struct Goodput {
    double own = 0, node = 0;
  };
  struct Participation {
    Instant end;
    JointSlowdown::Share share;
  };

  TrafficPeriod advance(Instant now, const Sample& sample);
  bool finish_period(Nanoseconds base_rtt);
  bool continue_slowdown(Instant from, Instant now, const TrafficPeriod& step,
                         JointSlowdown& slowdown);
  void restart();

  std::optional<Counters> counters_;  // of the previous sample
  TrafficPeriod current_;
  TrafficPeriod last_;  // the last complete period of managed bulk traffic
  Goodput best_;        // of the periods in which repair paid; it fades with each further period
  Nanoseconds base_rtt_{0};  // at the end of last_
  Phase phase_ = Phase::kWarmUp;
  int unpaid_periods_ = 0;  // consecutive
  std::optional<Participation> participation_;
  bool was_congested_ = false;
  bool is_being_tested_ = false;
};

}  // namespace ginnel::node

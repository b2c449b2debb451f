// What a session's IP packets have achieved in a period of time, and whether repair paid for them.
// Rates are in bytes per second.
#pragma once
#include "base/instant.h"

namespace ginnel::node {

// The rate of a loss-based TCP, by Mathis et al., "The macroscopic behavior of the TCP congestion
// avoidance algorithm", 1997. `loss` must be positive.
double plain_tcp_rate(double loss, Nanoseconds rtt);

struct TrafficPeriod {
  double seconds = 0;
  double backlog_seconds = 0;
  double bytes = 0;       // of IP packets
  double node_bytes = 0;  // the same, for all sessions
  double all_bytes = 0;   // of everything that the session sent
  double packets = 0;     // numbered ones
  double lost = 0;
  double rtt_integral = 0;  // seconds squared

  void add(const TrafficPeriod& other);
  // These need a period that is not empty.
  double goodput() const { return bytes / seconds; }
  double node_goodput() const { return node_bytes / seconds; }
  Nanoseconds rtt() const;
  double loss() const { return packets > 0 ? lost / packets : 0; }
  bool is_bulk() const;
  // Whether the goodput is well above what plain TCP would get at this loss rate, which may be 0.
  bool beats_plain_tcp(double loss) const;
};

// Whether bulk traffic is better off managed: its goodput is well above what plain TCP would get at
// this loss, or it has hardly any loss and no long queue.
bool repair_pays(const TrafficPeriod& period, Nanoseconds base_rtt);

}  // namespace ginnel::node

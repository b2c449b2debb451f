#include "node/core/session_state/traffic_period.h"

#include <algorithm>
#include <cmath>

#include "proto/recovery/tunables.h"

namespace ginnel::node {

double plain_tcp_rate(double loss, Nanoseconds rtt) {
  constexpr double kSegmentBytes = 1400;
  return 1.22 * kSegmentBytes / (std::max(to_seconds(rtt), 1e-5) * std::sqrt(loss));
}

void TrafficPeriod::add(const TrafficPeriod& other) {
  seconds += other.seconds;
  backlog_seconds += other.backlog_seconds;
  bytes += other.bytes;
  node_bytes += other.node_bytes;
  all_bytes += other.all_bytes;
  packets += other.packets;
  lost += other.lost;
  rtt_integral += other.rtt_integral;
}

Nanoseconds TrafficPeriod::rtt() const {
  return std::chrono::round<Nanoseconds>(1s * (rtt_integral / seconds));
}

bool TrafficPeriod::is_bulk() const {
  return backlog_seconds > seconds * kTunables.benefit.backlog_ratio &&
         goodput() > kTunables.queue.sparse_rate;
}

bool TrafficPeriod::beats_plain_tcp(double loss) const {
  return loss > 0 && goodput() > kTunables.benefit.gain_min * plain_tcp_rate(loss, rtt());
}

// BBR may queue one bandwidth-delay product by itself, so only more than that is a long queue.
bool repair_pays(const TrafficPeriod& period, Nanoseconds base_rtt) {
  const bool has_short_queue = period.rtt() < 2 * base_rtt + kTunables.mode.standing_queue_min;
  if (has_short_queue && period.loss() < kTunables.redundancy.loss_min) return true;
  return period.beats_plain_tcp(period.loss());
}

}  // namespace ginnel::node

#include "proto/congestion/pacer.h"

#include <algorithm>
#include <utility>

#include "proto/congestion/params.h"

namespace ginnel::congestion {

void Pacer::on_packet_sent(Instant now, std::size_t bytes, double rate, bool has_more) {
  const Nanoseconds tx_time(static_cast<std::int64_t>(static_cast<double>(bytes) * 1e9 / rate));
  const Nanoseconds credit =
      std::exchange(had_more_, has_more) ? kParams.catch_up_max : kParams.send_quantum;
  free_at_ = std::clamp(free_at_, now - credit, now + kParams.urgent_debt_max) + tx_time;
  if (free_at_ > now) next_burst_at_ = std::max(free_at_, now + kParams.send_quantum);
}

}  // namespace ginnel::congestion

#include "proto/congestion/pacer.h"

#include <algorithm>

#include "proto/congestion/params.h"

namespace ginnel::congestion {

void Pacer::on_packet_sent(Instant now, std::size_t bytes, double rate, bool has_more) {
  // If a packet was waiting, time that has passed unused was lost to a late timer, and becomes lag.
  // Otherwise the sender had nothing to send or no window, and the pause pays off earlier lag.
  const Nanoseconds credit = had_more_ ? kParams.late_burst_max : kParams.send_quantum;
  const Nanoseconds unused = std::max(now - credit - free_at_, 0ns);
  lag_ = std::clamp(had_more_ ? lag_ + unused : lag_ - unused, 0ns, kParams.lag_max);
  had_more_ = has_more;

  // A single burst would overflow a short queue. The rate instead rises with the lag, and so
  // settles where a host that keeps pausing sends enough while it runs.
  const double tx_ns = static_cast<double>(bytes) * 1e9 / rate;
  const double gain = 1 + to_seconds(lag_) / to_seconds(kParams.lag_time_constant);
  const Nanoseconds made_up =
      std::min(lag_, Nanoseconds(static_cast<std::int64_t>(tx_ns - tx_ns / gain)));
  lag_ -= made_up;
  const Nanoseconds tx_time = Nanoseconds(static_cast<std::int64_t>(tx_ns)) - made_up;
  free_at_ = std::clamp(free_at_, now - credit, now + kParams.urgent_debt_max) + tx_time;
  if (free_at_ > now) next_burst_at_ = std::max(free_at_, now + kParams.send_quantum);
}

}  // namespace ginnel::congestion

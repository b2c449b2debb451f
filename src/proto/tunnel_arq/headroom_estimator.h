// Estimates whether a TCP flow's window is large enough to keep the path busy during
// retransmissions. If so, it needs no FEC.
#pragma once
#include <algorithm>
#include <utility>

#include "base/instant.h"
#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {

class HeadroomEstimator {
 public:
  // `has_long_sojourn` is whether the packet was queued for as long as a retransmission takes.
  // `has_more` is whether the queue is still non-empty.
  void on_dequeue(Instant now, bool has_long_sojourn, bool has_more, Nanoseconds rtt) {
    const Nanoseconds elapsed = now - std::exchange(last_dequeue_at_, now);
    if (std::exchange(is_empty_, !has_more)) idle_ += elapsed;
    idle_ = std::max(idle_ - elapsed / kTunables.fec.idle_divisor, 0ns);
    if (!has_long_sojourn || !has_more) short_sojourn_at_ = now;
    if (now - short_sojourn_at_ > kTunables.fec.stall_rtts * rtt) {
      has_headroom_ = true;
      idle_ = 0ns;
    }
    if (idle_ > kTunables.fec.stall_rtts * rtt) has_headroom_ = false;
  }
  // True if sojourn times stayed long for several RTTs and the queue has rarely been empty since.
  bool has_headroom() const { return has_headroom_; }

 private:
  Instant last_dequeue_at_{};
  Instant short_sojourn_at_{};
  Nanoseconds idle_{0};  // time with an empty queue, beyond that fraction
  bool is_empty_ = false;
  bool has_headroom_ = false;
};

}  // namespace ginnel::tunnel_arq

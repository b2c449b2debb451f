// Per-flow CoDel (RFC 8289) with an RTT-dependent target. TCP needs one RTT of queue to keep the
// path busy after backing off, and more while it waits for retransmissions.
#pragma once
#include <algorithm>
#include <cmath>

#include "base/instant.h"
#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/headroom_estimator.h"

namespace ginnel::tunnel_arq {

class CoDel {
 public:
  struct Params {
    Nanoseconds rtt{0};
    Nanoseconds headroom{0};  // extra queue to cover retransmission stalls

    Nanoseconds target() const { return kTunables.queue.codel_target + rtt + headroom; }
    // The queue is limited to what drains in this time.
    Nanoseconds max_sojourn() const { return target() + rtt + kTunables.queue.codel_interval; }
  };

  // Returns true if the packet should be marked or dropped. `has_more` is whether the queue is
  // still non-empty.
  bool on_dequeue(Instant now, Nanoseconds sojourn, bool has_more, const Params& params) {
    // Without known loss the required headroom is 0, which must not count as having enough.
    headroom_.on_dequeue(now, params.headroom > 0ns && sojourn >= params.headroom, has_more,
                         params.rtt);
    if (sojourn < params.target() || !has_more) {
      above_target_since_ = {};
      count_ = 0;
      return false;
    }
    const Nanoseconds interval = params.rtt * 3 + kTunables.queue.codel_interval;
    if (above_target_since_ == Instant{}) {
      above_target_since_ = now;
      drop_next_ = now + interval;
    }
    // The RTT may have been as long as a pause when the drop was scheduled.
    drop_next_ = std::min(drop_next_, now + interval + params.headroom * 3);
    if (now < drop_next_) return false;
    // Space the drops further apart when there is headroom, because the extra queue adds to TCP's
    // RTT and slows its reaction.
    drop_next_ =
        now + (interval + params.headroom * 3) / static_cast<std::int64_t>(std::sqrt(++count_));
    return true;
  }
  // See HeadroomEstimator.
  bool has_headroom() const { return headroom_.has_headroom(); }

 private:
  Instant above_target_since_{};  // zero while below the target
  Instant drop_next_{};
  std::uint32_t count_ = 0;
  HeadroomEstimator headroom_;
};

}  // namespace ginnel::tunnel_arq

// Fast retransmit (ikcp_parse_fastack). A segment is declared lost once
// `threshold` datagrams have acknowledged later segments. ikcp.c scans its whole send buffer per
// datagram; three lists bound the cost here to `threshold` steps per transmission:
//
// - fresh_: sent once. Ordered by both sn and ts, so an ACK affects a prefix.
// - resent_: retransmitted, ordered by ts. A scan skips at most as many segments as were lost
//   twice.
// - pending_: reached the threshold and is no longer counted.
#pragma once
#include "proto/kcp/segment_list.h"

namespace ginnel::kcp {

class FastAck {
 public:
  FastAck(OutSegments& segments, const Config& config)
      : segments_(segments),
        threshold_(config.fast_resend),
        xmit_limit_(config.fast_resend_limit) {}

  void on_sent(Sn sn);  // call after updating xmit and the send time
  void remove(Sn sn);
  // `ts` is the send time echoed in the ACK for `sn`.
  void on_ack(Sn sn, Timestamp ts);
  // Calls on_lost(sn) for each pending segment and resets its count. A segment that is already due
  // stays pending: ikcp.c keeps the count when a timeout fires first, and retransmits again at the
  // next flush.
  template <class OnLost>
  void take_pending(OnLost&& on_lost) {
    Sn sn = pending_.head();
    for (std::size_t remaining = pending_.size(); remaining > 0; --remaining) {
      const Sn next = segments_.at(sn).next;
      if (!segments_.at(sn).due) {
        remove(sn);
        segments_.at(sn).fastack = 0;
        on_lost(sn);
      }
      sn = next;
    }
  }
  std::uint64_t steps() const { return steps_; }  // for complexity tests

 private:
  SegmentList& list(LossList which);
  void append(Sn sn, LossList which);
  void increment(Sn sn);

  OutSegments& segments_;
  std::uint32_t threshold_;
  std::uint32_t xmit_limit_;
  SegmentList fresh_;
  SegmentList resent_;
  SegmentList pending_;
  std::uint64_t steps_ = 0;
};

}  // namespace ginnel::kcp

#include "proto/kcp/fast_ack.h"

#include "proto/kcp/clock.h"

namespace ginnel::kcp {

void FastAck::on_sent(Sn sn) {
  OutSegment& segment = segments_.at(sn);
  if (threshold_ == 0) return;
  // ikcp_flush fast-retransmits only while xmit <= fastlimit.
  if (xmit_limit_ > 0 && segment.xmit > xmit_limit_) return remove(sn);
  if (segment.list == LossList::kPending) return;
  remove(sn);
  append(sn, segment.xmit == 1 ? LossList::kFresh : LossList::kResent);
}

void FastAck::remove(Sn sn) {
  OutSegment& segment = segments_.at(sn);
  if (segment.list == LossList::kNone) return;
  list(segment.list).remove(segments_, sn);
  segment.list = LossList::kNone;
}

void FastAck::on_ack(Sn sn, Timestamp ts) {
  Sn cursor = fresh_.head();
  for (std::size_t remaining = fresh_.size(); remaining > 0; --remaining) {
    const OutSegment& segment = segments_.at(cursor);
    if (cursor >= sn || to_timestamp(segment.sent_at) > ts) break;
    const Sn next = segment.next;
    increment(cursor);
    cursor = next;
  }
  cursor = resent_.head();
  for (std::size_t remaining = resent_.size(); remaining > 0; --remaining) {
    const OutSegment& segment = segments_.at(cursor);
    if (to_timestamp(segment.sent_at) > ts) break;
    const Sn next = segment.next;
    if (cursor < sn) {
      increment(cursor);
    } else {
      ++steps_;
    }
    cursor = next;
  }
}

SegmentList& FastAck::list(LossList which) {
  return which == LossList::kFresh ? fresh_ : which == LossList::kResent ? resent_ : pending_;
}

void FastAck::append(Sn sn, LossList which) {
  segments_.at(sn).list = which;
  list(which).append(segments_, sn);
}

void FastAck::increment(Sn sn) {
  ++steps_;
  if (++segments_.at(sn).fastack < threshold_) return;
  remove(sn);
  append(sn, LossList::kPending);
}

}  // namespace ginnel::kcp

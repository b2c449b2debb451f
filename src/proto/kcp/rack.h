// Time-based loss detection (RACK, RFC 8985) for Mode::kPrompt. A segment is lost if a later
// transmission was acknowledged and the reordering window has passed. The echoed ts identifies the
// transmission, so lost retransmissions are detected just as fast.
//
// The reordering window starts at 3 ms and grows with observed reordering, up to one RTT.
//
// Tail losses and outages are detected by timeout. All segments share one timeout, so only the
// oldest needs checking.
#pragma once
#include <optional>

#include "proto/kcp/segment_list.h"

namespace ginnel::kcp {

class Rack {
 public:
  explicit Rack(OutSegments& segments) : segments_(segments) {}

  // Call after updating the segment's `sent_at` and `xmit`.
  void on_sent(Sn sn);
  void remove(Sn sn);  // no-op unless in flight
  // `rtt` is measured from the timestamp echoed in the ACK.
  void on_ack(Instant now, Sn sn, Milliseconds rtt, Milliseconds srtt, bool newly_acked);

  // Removes and returns the next lost segment.
  std::optional<Sn> take_lost(Instant now);
  // Removes and returns the next segment sent at least `timeout` ago.
  std::optional<Sn> take_expired(Instant now, Milliseconds timeout);
  // The earliest time at which take_lost() or take_expired() returns a segment.
  std::optional<Instant> next_timeout(Milliseconds timeout) const;

  std::uint64_t steps() const { return steps_; }  // for complexity tests

 private:
  // When the oldest segment will be declared lost, or nullopt if no later one was acknowledged.
  std::optional<Instant> loss_time() const;

  static constexpr Milliseconds kReorderWindowMin{3};
  static constexpr int kReorderRounds = 16;  // RTTs without reordering until the window resets

  OutSegments& segments_;
  SegmentList in_flight_;  // ordered by send time

  // The most recently sent transmission that was acknowledged.
  struct NewestAcked {
    Instant sent_at;
    Sn sn;
    Instant acked_at;
  };
  std::optional<NewestAcked> newest_acked_;
  Instant prior_acked_sent_at_;  // newest_acked_->sent_at before this ACK batch
  Milliseconds reorder_window_ = kReorderWindowMin;
  Instant reordered_at_;
  std::uint64_t steps_ = 0;
};

}  // namespace ginnel::kcp

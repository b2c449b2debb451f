// Tracks received packet numbers and schedules ACK frames.
//
//   ReceivedPacketTracker tracker;
//   tracker.add(now, number);                     // for each numbered packet
//   if (tracker.next_ack() <= now) size = tracker.write_ack(now, out);
//
// Only packets that have arrived are acknowledged. ACK frames are not retransmitted, so the tracker
// retains the last 32 ranges and repeats each in ten of them. A duplicate that is older than those
// ranges goes unnoticed, so the users must detect duplicates of their own data. Never allocates.
#pragma once
#include <array>
#include <optional>

#include "base/bytes.h"
#include "base/instant.h"
#include "proto/recovery/ack_frame.h"
#include "proto/recovery/packet_number.h"
#include "proto/recovery/tunables.h"

namespace ginnel::recovery {

class ReceivedPacketTracker {
 public:
  static constexpr Nanoseconds kMaxAckDelay = kTunables.recovery.max_ack_delay;

  // A packet number this far behind means that the peer has restarted its numbering.
  static constexpr PacketNumber kRestartThreshold = 1 << 20;

  // Takes the packet number from the wire. Returns false for a duplicate.
  bool add(Instant now, std::uint32_t truncated);

  // Piggybacks `item` on the next ACK frames.
  void add_feedback(std::uint32_t item);

  // When write_ack() is due, or nullopt if there is nothing to acknowledge.
  std::optional<Instant> next_ack() const { return ack_deadline_; }
  // Returns the size, or 0 if no ACK is pending or it does not fit. AckFrame::kBytesMax always
  // suffices.
  std::size_t write_ack(Instant now, Bytes out);

 private:
  struct Range {
    PacketNumber first = 0;
    PacketNumber last = 0;
    int repeats_left = kTunables.recovery.range_repeats;
  };
  bool insert(PacketNumber number);
  void erase(std::size_t index);

  struct Feedback {
    std::uint32_t value = 0;
    int repeats_left = 0;
  };
  void write_feedback(AckFrame& ack);

  std::array<Feedback, AckFrame::kFeedbackMax> feedback_{};
  std::size_t feedback_next_ = 0;
  std::array<Range, AckFrame::kRangesMax> ranges_{};  // descending, non-adjacent
  std::size_t range_count_ = 0;
  Instant largest_received_at_{};
  Instant last_ack_at_{};
  int unacked_ = 0;
  std::optional<Instant> ack_deadline_;
};

}  // namespace ginnel::recovery

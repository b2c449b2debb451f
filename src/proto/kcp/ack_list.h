// Pending ACKs. A flush marks them ready to send; later ones wait for the next flush. Consecutive
// segments with the same ts share one entry.
#pragma once
#include <optional>
#include <vector>

#include "proto/kcp/sn_bits.h"

namespace ginnel::kcp {

struct Ack {
  Sn sn;
  Timestamp ts;  // echoed from the segment
};

class AckList {
 public:
  explicit AckList(std::size_t acks_max) : acks_max_(acks_max) {}

  // Drops the ACK if the list is full. The peer will then retransmit the segment.
  void push(Ack ack);
  // Mode::kCompatible: marks every ACK ready, in arrival order.
  void flush_all();
  // Mode::kPrompt: omits ACKs that the cumulative `una` covers, as kcp-go does. Keeps the newest of
  // them for an RTT sample, and the oldest if it was reordered, so that the peer can size its
  // reordering window.
  //
  // ACKs go out in descending sn order, because a C sender (ikcp.c, FASTACK_CONSERVE) counts a
  // datagram's ACKs with equal ts only up to the sn of the first.
  void flush_coalesced(Sn una);

  bool has_ready() const { return sent_ < ready_; }
  // Requires has_ready().
  Ack pop();

  bool empty() const { return size_ == 0; }
  std::size_t size() const { return size_; }
  std::size_t memory_bytes() const { return ranges_.capacity() * sizeof(Range); }

 private:
  static constexpr std::size_t kRangesMax = 4096;

  struct Range {
    Sn first;
    std::uint32_t count = 1;
    Timestamp ts;
    Sn end() const { return first + count; }
  };
  void drop_sent();
  void discard_before(Sn una);

  std::size_t acks_max_;
  std::vector<Range> ranges_;
  std::optional<Timestamp> newest_echo_;  // as of the last flush
  std::size_t sent_ = 0;                  // leading ranges already sent
  std::size_t ready_ = 0;                 // sent_ <= ready_ <= ranges_.size()
  std::uint32_t size_ = 0;                // number of unsent ACKs
  bool descending_ = false;               // send each range from its largest sn
};

}  // namespace ginnel::kcp

// Pending ACKs. A flush marks them ready to send; later ones wait for the next flush. Consecutive
// segments with the same ts share one entry.
#pragma once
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
  // Marks every ACK ready, in arrival order.
  void flush();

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

  std::size_t acks_max_;
  std::vector<Range> ranges_;
  std::size_t sent_ = 0;    // leading ranges already sent
  std::size_t ready_ = 0;   // sent_ <= ready_ <= ranges_.size()
  std::uint32_t size_ = 0;  // number of unsent ACKs
};

}  // namespace ginnel::kcp

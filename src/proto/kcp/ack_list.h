// Pending ACKs. A flush marks them ready to send; later ones wait for the next flush.
#pragma once
#include <deque>

#include "proto/kcp/wire.h"

namespace ginnel::kcp {

struct Ack {
  Sn sn;
  Timestamp ts;  // echoed from the segment
};

class AckList {
 public:
  explicit AckList(std::size_t acks_max) : acks_max_(acks_max) {}

  // Drops the ACK if the list is full. The peer will then retransmit the segment.
  void push(Ack ack) {
    if (acks_.size() < acks_max_) acks_.push_back(ack);
  }
  // Marks every ACK ready, in arrival order.
  void flush() { ready_ = acks_.size(); }

  bool has_ready() const { return ready_ > 0; }
  // Requires has_ready().
  Ack pop() {
    const Ack ack = acks_.front();
    acks_.pop_front();
    --ready_;
    return ack;
  }

  bool empty() const { return acks_.empty(); }
  std::size_t size() const { return acks_.size(); }

 private:
  std::size_t acks_max_;
  std::deque<Ack> acks_;
  std::size_t ready_ = 0;  // leading ACKs
};

}  // namespace ginnel::kcp

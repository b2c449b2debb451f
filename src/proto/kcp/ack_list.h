// The acknowledgements that we owe the peer. A flush makes them ready to be sent; those that come
// later wait for the next flush.
#pragma once
#include <algorithm>
#include <optional>
#include <vector>

#include "proto/kcp/ack_map.h"

namespace ginnel::kcp {

struct Ack {
  Sn sn;
  Timestamp ts;  // the echo
};

class AckList {
 public:
  explicit AckList(std::size_t acks_max) : acks_max_(acks_max) {}

  // False: the list is full. The peer has to send the segment again to learn that it arrived.
  bool push(Ack ack) {
    if (acks_.size() - sent_ >= acks_max_) return false;
    acks_.push_back(ack);
    return true;
  }
  void make_ready() {
    drop_sent();
    ready_ = acks_.size();
  }
  // For mode kPrompt: una tells the peer of all that came in order, `una` and before. Of these it
  // needs one answer, the newest, to measure the path. (kcp-go does the same.) And it needs the
  // oldest one if that was overtaken, to learn how late segments come.
  //
  // A C sender (ikcp.c, FASTACK_CONSERVE) counts a datagram's ACKs with equal ts only up to the
  // first one's sn. With the largest sn first it counts them all.
  void leave_out_known(Sn una) {
    drop_sent();
    if (acks_.empty()) return;
    const auto is_older = [](Ack a, Ack b) { return a.ts < b.ts; };
    const Ack newest = *std::ranges::max_element(acks_, is_older);
    const Ack oldest = *std::ranges::min_element(acks_, is_older);
    const bool was_overtaken = told_ && oldest.ts < *told_ && oldest.ts < newest.ts;
    if (!told_ || *told_ < newest.ts) told_ = newest.ts;
    std::erase_if(acks_, [&](Ack ack) { return ack.sn < una; });
    if (newest.sn < una) acks_.push_back(newest);
    if (oldest.sn < una && was_overtaken) acks_.push_back(oldest);
    // They came in the order of their numbers, nearly always.
    std::ranges::reverse(acks_);
    // By their distance from una: serial numbers that are far apart have no order.
    const auto newer = [una](Ack a, Ack b) { return a.sn - una > b.sn - una; };
    if (!std::ranges::is_sorted(acks_, newer)) std::ranges::sort(acks_, newer);
  }
  // The next ready one; nullptr: none.
  const Ack* next() const { return sent_ < ready_ ? &acks_[sent_] : nullptr; }
  void pop() { ++sent_; }
  // After pop() of `first`, which had a map: pops the unbroken row before it. An ACK after a gap
  // stays, since its ts tells the peer that the segment was overtaken.
  void pop_row(Ack first) {
    for (std::uint32_t bit = 0; bit < kAckMapBits && next(); ++bit) {
      if (next()->sn != mapped_by(first.sn, bit) || next()->ts > first.ts) return;
      pop();
    }
  }
  // Frees the memory, if all are sent.
  void shrink() {
    if (empty()) acks_ = std::vector<Ack>(), sent_ = ready_ = 0;
  }
  bool empty() const { return sent_ == acks_.size(); }
  std::size_t size() const { return acks_.size() - sent_; }

 private:
  void drop_sent() {
    acks_.erase(acks_.begin(), acks_.begin() + static_cast<std::ptrdiff_t>(sent_));
    sent_ = 0;
  }

  std::size_t acks_max_;
  std::vector<Ack> acks_;
  std::optional<Timestamp> told_;  // the newest echo of earlier flushes
  std::size_t sent_ = 0;   // of acks_, from the front: already sent
  std::size_t ready_ = 0;  // sent_ <= ready_ <= acks_.size()
};

}  // namespace ginnel::kcp

#include "proto/kcp/ack_list.h"

namespace ginnel::kcp {

void AckList::push(Ack ack) {
  if (size_ >= acks_max_) return;
  if (ranges_.size() > ready_ && ranges_.back().end() == ack.sn && ranges_.back().ts == ack.ts) {
    ++ranges_.back().count;
  } else {
    if (ranges_.size() == kRangesMax) return;
    ranges_.push_back({.first = ack.sn, .ts = ack.ts});
  }
  ++size_;
}

void AckList::flush() {
  ranges_.erase(ranges_.begin(), ranges_.begin() + static_cast<std::ptrdiff_t>(sent_));
  sent_ = 0;
  ready_ = ranges_.size();
}

Ack AckList::pop() {
  Range& range = ranges_[sent_];
  const Ack ack{range.first, range.ts};
  ++range.first;
  --size_;
  if (--range.count == 0) ++sent_;
  return ack;
}

}  // namespace ginnel::kcp

#include "proto/kcp/ack_list.h"

#include <algorithm>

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

void AckList::flush_all() {
  drop_sent();
  ready_ = ranges_.size();
}

void AckList::flush_coalesced(Sn una) {
  drop_sent();
  if (empty()) return;
  const auto is_older = [](const Range& a, const Range& b) { return a.ts < b.ts; };
  const Range newest = *std::ranges::max_element(ranges_, is_older);
  const Range oldest = *std::ranges::min_element(ranges_, is_older);
  const bool was_reordered = newest_echo_ && oldest.ts < *newest_echo_ && oldest.ts < newest.ts;
  if (!newest_echo_ || *newest_echo_ < newest.ts) newest_echo_ = newest.ts;
  discard_before(una);
  if (newest.first < una) push({newest.first, newest.ts});
  if (oldest.first < una && was_reordered) push({oldest.first, oldest.ts});

  // Segments nearly always arrive in order, so reversing usually avoids the sort.
  std::ranges::reverse(ranges_);
  // Compare distances from una: serial numbers that are far apart are unordered.
  const auto newer = [una](const Range& a, const Range& b) {
    return a.end() - una > b.end() - una;
  };
  if (!std::ranges::is_sorted(ranges_, newer)) std::ranges::sort(ranges_, newer);
  descending_ = true;
  ready_ = ranges_.size();
}

void AckList::drop_sent() {
  ranges_.erase(ranges_.begin(), ranges_.begin() + static_cast<std::ptrdiff_t>(sent_));
  sent_ = ready_ = 0;
}

void AckList::discard_before(Sn una) {
  for (Range& range : ranges_) {
    if (range.first >= una) continue;
    const std::uint32_t covered = std::min(range.count, una.value() - range.first.value());
    range.first = range.first + covered;
    range.count -= covered;
    size_ -= covered;
  }
  std::erase_if(ranges_, [](const Range& range) { return range.count == 0; });
}

Ack AckList::pop() {
  Range& range = ranges_[sent_];
  const Ack ack{descending_ ? minus(range.end(), 1) : range.first, range.ts};
  if (!descending_) ++range.first;
  --size_;
  if (--range.count == 0) ++sent_;
  return ack;
}

}  // namespace ginnel::kcp

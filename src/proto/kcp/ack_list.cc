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

void AckList::make_all_ready() {
  drop_sent();
  ready_ = ranges_.size();
}

void AckList::make_needed_ready(Sn una) {
  drop_sent();
  if (empty()) return;
  const auto is_older = [](const Range& a, const Range& b) { return a.ts < b.ts; };
  const Range newest = *std::ranges::max_element(ranges_, is_older);
  const Range oldest = *std::ranges::min_element(ranges_, is_older);
  const bool was_overtaken = told_ && oldest.ts < *told_ && oldest.ts < newest.ts;
  if (!told_ || *told_ < newest.ts) told_ = newest.ts;
  leave_out_before(una);
  if (newest.first < una) push({newest.first, newest.ts});
  if (oldest.first < una && was_overtaken) push({oldest.first, oldest.ts});

  // They came in the order of their numbers, nearly always.
  std::ranges::reverse(ranges_);
  // By their distance from una: serial numbers that are far apart have no order.
  const auto newer = [una](const Range& a, const Range& b) {
    return a.end() - una > b.end() - una;
  };
  if (!std::ranges::is_sorted(ranges_, newer)) std::ranges::sort(ranges_, newer);
  is_falling_ = true;
  ready_ = ranges_.size();
}

void AckList::drop_sent() {
  ranges_.erase(ranges_.begin(), ranges_.begin() + static_cast<std::ptrdiff_t>(sent_));
  sent_ = ready_ = 0;
}

void AckList::leave_out_before(Sn una) {
  for (Range& range : ranges_) {
    if (range.first >= una) continue;
    const std::uint32_t known = std::min(range.count, una.value() - range.first.value());
    range.first = range.first + known;
    range.count -= known;
    size_ -= known;
  }
  std::erase_if(ranges_, [](const Range& range) { return range.count == 0; });
}

Ack AckList::pop() {
  Range& range = ranges_[sent_];
  const Ack ack{is_falling_ ? minus(range.end(), 1) : range.first, range.ts};
  if (!is_falling_) ++range.first;
  shorten_next(1);
  return ack;
}

void AckList::pop_row(Ack first) {
  for (std::uint32_t done = 0; done < kAckMapBits && has_ready();) {
    const Range& range = ranges_[sent_];
    if (range.end() + done != first.sn || range.ts > first.ts) return;
    const std::uint32_t count = std::min(range.count, kAckMapBits - done);
    shorten_next(count);
    done += count;
  }
}

void AckList::shorten_next(std::uint32_t count) {
  size_ -= count;
  ranges_[sent_].count -= count;
  if (ranges_[sent_].count == 0) ++sent_;
}

void AckList::shrink() {
  if (!empty()) return;
  ranges_ = std::vector<Range>();
  sent_ = ready_ = 0;
}

}  // namespace ginnel::kcp

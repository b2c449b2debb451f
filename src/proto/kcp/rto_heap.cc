#include "proto/kcp/rto_heap.h"

#include "base/assert.h"

namespace ginnel::kcp {

void RtoHeap::push(Sn sn, Instant deadline) {
  GINNEL_ASSERT(segments_.at(sn).heap_position == OutSegment::kNotInHeap);
  entries_.emplace_back();
  sift_up(entries_.size() - 1, {deadline, sn});
}

void RtoHeap::remove(Sn sn) {
  const std::size_t position = segments_.at(sn).heap_position;
  if (position == OutSegment::kNotInHeap) return;
  segments_.at(sn).heap_position = OutSegment::kNotInHeap;
  const Entry last = entries_.back();
  entries_.pop_back();
  if (position == entries_.size()) return;
  const bool rises = position > 0 && last.deadline < entries_[(position - 1) / 2].deadline;
  if (rises) {
    sift_up(position, last);
  } else {
    sift_down(position, last);
  }
}

std::optional<Sn> RtoHeap::take_expired(Instant now) {
  if (entries_.empty() || entries_.front().deadline > now) return std::nullopt;
  const Sn sn = entries_.front().sn;
  remove(sn);
  return sn;
}

void RtoHeap::set_entry(std::size_t position, const Entry& entry) {
  entries_[position] = entry;
  segments_.at(entry.sn).heap_position = static_cast<std::uint32_t>(position);
  ++steps_;
}

void RtoHeap::sift_up(std::size_t position, const Entry& entry) {
  while (position > 0) {
    const std::size_t parent = (position - 1) / 2;
    if (!(entry.deadline < entries_[parent].deadline)) break;
    set_entry(position, entries_[parent]);
    position = parent;
  }
  set_entry(position, entry);
}

void RtoHeap::sift_down(std::size_t position, const Entry& entry) {
  for (;;) {
    std::size_t child = 2 * position + 1;
    if (child >= entries_.size()) break;
    if (child + 1 < entries_.size() && entries_[child + 1].deadline < entries_[child].deadline)
      ++child;
    if (!(entries_[child].deadline < entry.deadline)) break;
    set_entry(position, entries_[child]);
    position = child;
  }
  set_entry(position, entry);
}

}  // namespace ginnel::kcp

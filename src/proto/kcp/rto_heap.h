// Retransmission deadlines of in-flight segments, as an indexed binary heap with O(log n) removal.
#pragma once
#include <optional>
#include <vector>

#include "proto/kcp/out_segment.h"

namespace ginnel::kcp {

class RtoHeap {
 public:
  explicit RtoHeap(OutSegments& segments) : segments_(segments) {}

  // `sn` must not be in the heap.
  void push(Sn sn, Instant deadline);
  void remove(Sn sn);  // no-op if absent
  std::optional<Sn> take_expired(Instant now);
  std::optional<Instant> next_timeout() const {
    return entries_.empty() ? std::nullopt : std::optional(entries_.front().deadline);
  }
  std::size_t size() const { return entries_.size(); }
  // Frees the memory. The heap must be empty.
  void release() { entries_ = std::vector<Entry>(); }
  std::uint64_t steps() const { return steps_; }  // for complexity tests

 private:
  struct Entry {
    Instant deadline;
    Sn sn;
  };
  void set_entry(std::size_t position, const Entry& entry);
  void sift_up(std::size_t position, const Entry& entry);
  void sift_down(std::size_t position, const Entry& entry);

  OutSegments& segments_;
  std::vector<Entry> entries_;  // segments_[entries_[i].sn].heap_position == i
  std::uint64_t steps_ = 0;
};

}  // namespace ginnel::kcp

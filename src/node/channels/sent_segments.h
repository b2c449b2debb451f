// The KCP segments in each packet whose outcome is not known yet. Holds no memory while empty.
#pragma once
#include <algorithm>
#include <vector>

#include "proto/kcp/wire.h"
#include "proto/recovery/packet_number.h"

namespace ginnel::node {

struct SentSegment {
  recovery::PacketNumber packet = 0;
  std::uint32_t kcp_stream = 0;
  kcp::Sn sn;
  kcp::Cmd cmd{};
  bool is_removed = false;
};

class SentSegments {
 public:
  void add(const SentSegment& segment) {
    const bool is_latest = entries_.empty() || latest() <= segment.packet;
    entries_.insert(is_latest ? entries_.end() : find(segment.packet), segment);
    ++size_;
  }
  // `visit` must not add or remove segments.
  void for_each(recovery::PacketNumber packet, auto visit) {
    for (auto it = find(packet); it != entries_.end() && it->packet == packet; ++it) {
      if (!it->is_removed) visit(*it);
    }
  }
  // Visits and removes the segments of a packet. Returns false if there are none.
  bool remove(recovery::PacketNumber packet, auto visit) {
    const std::size_t size_before = size_;
    for_each(packet, [&](SentSegment& segment) {
      visit(segment);
      segment.is_removed = true;
      --size_;
    });
    if (size_ < entries_.size() / 2 || size_ == 0) {
      std::erase_if(entries_, [](const SentSegment& segment) { return segment.is_removed; });
      if (4 * size_ < entries_.capacity()) entries_.shrink_to_fit();
    }
    while (size_ > 0 && entries_.back().is_removed) entries_.pop_back();
    return size_ < size_before;
  }

  std::size_t size() const { return size_; }
  // Requires size() > 0.
  recovery::PacketNumber latest() const { return entries_.back().packet; }

 private:
  std::vector<SentSegment>::iterator find(recovery::PacketNumber packet) {
    return std::ranges::lower_bound(entries_, packet, {}, &SentSegment::packet);
  }

  std::vector<SentSegment> entries_;  // sorted by packet; the last one is not removed
  std::size_t size_ = 0;              // entries that are not removed
};

}  // namespace ginnel::node

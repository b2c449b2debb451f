// Metadata of a queued or in-flight segment. The payload is stored in a ByteRing.
#pragma once
#include "proto/kcp/config.h"
#include "proto/kcp/sn_ring.h"

namespace ginnel::kcp {

// The loss detection list that holds a segment.
enum class LossList : std::uint8_t { kNone, kFresh, kResent, kPending };

struct OutSegment {
  static constexpr std::uint32_t kNotInHeap = 0xffffffff;

  std::uint64_t offset = 0;  // stream offset of the payload
  std::uint32_t size = 0;
  std::uint8_t frg = 0;
  bool due = false;  // awaiting retransmission; not in the RTO heap
  LossList list = LossList::kNone;
  Instant sent_at;  // last transmission, truncated to ms
  Milliseconds rto{0};
  std::uint32_t xmit = 0;  // transmissions
  std::uint32_t fastack = 0;
  Sn previous;  // intrusive links; undefined at the list ends
  Sn next;
  std::uint32_t heap_position = kNotInHeap;
};

// A marked segment is sent but unacknowledged.
using OutSegments = SnRing<OutSegment>;

}  // namespace ginnel::kcp

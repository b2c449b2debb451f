// Wire format of an IP packet under link repair.
//
//   0  number u32   low 32 bits of the packet number
//   4  flow u16     bits 0-9: flow; 10-13: incarnation; 14-15: ordering (inner_packet.h)
//   6  seq u24      sequence number within the flow
//   9  IP packet
#pragma once
#include <ginnel/result.h>

#include "base/writer.h"
#include "proto/tunnel_arq/inner_packet.h"

namespace ginnel::tunnel_arq {

enum class Drop : std::uint8_t {
  kMalformed,         // too short, or a reserved value
  kStaleIncarnation,  // from a superseded sender
  kBufferFull,        // the reorder buffer is full
};

// The most packets that either end buffers, and so the distance in a flow's sequence numbers at
// which the receiver stops waiting for a gap. This is almost five RTTs at 1 Gbit/s and 150 ms.
inline constexpr std::size_t kCapacityMax = 1 << 16;
// Enough for 100 Mbit/s on any path.
inline constexpr std::size_t kDefaultCapacity = 1 << 13;

struct Frame {
  static constexpr std::size_t kHeaderBytes = 9;
  static constexpr std::size_t kFlows = 1 << 10;
  static constexpr std::uint8_t kIncarnations = 1 << 4;
  static constexpr std::uint32_t kSeqModulus = 1 << 24;

  std::uint32_t number = 0;
  std::uint16_t flow = 0;
  std::uint8_t incarnation = 0;
  Ordering order = Ordering::kUnordered;
  std::uint32_t seq = 0;
  ConstBytes packet;  // borrowed

  static Result<Frame, Drop> parse(ConstBytes body);
  // Returns the size, or 0 if `out` is too small.
  std::size_t write(Bytes out) const;
  void write_header(Writer& w) const;
};

// Flow-level acknowledgment, packed into 32 bits for PathTransport::send_feedback(). It covers
// packet `seq`, or all earlier packets if cumulative.
struct Feedback {
  std::uint16_t flow = 0;
  bool is_cumulative = false;
  std::uint32_t seq = 0;  // low 21 bits

  static constexpr std::uint32_t kSeqModulus = 1 << 21;
  static constexpr Feedback decode(std::uint32_t bits) {
    return {static_cast<std::uint16_t>(bits >> 22), (bits >> 21 & 1) != 0, bits % kSeqModulus};
  }
  constexpr std::uint32_t bits() const {
    return std::uint32_t{flow} << 22 | std::uint32_t{is_cumulative} << 21 | seq % kSeqModulus;
  }
};

}  // namespace ginnel::tunnel_arq

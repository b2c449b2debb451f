// Classifies tunneled IP packets by flow and ordering requirement. It does not otherwise validate
// them.
#pragma once
#include <optional>

#include "base/bytes.h"

namespace ginnel::tunnel_arq {

// How long the receiver holds a packet that follows a gap in its flow.
enum class Ordering : std::uint8_t {
  kUnordered = 0,  // delivered immediately
  kShortWait = 1,  // for one retransmission; QUIC and nested tunnels
  kLongWait = 2,   // for several; TCP treats reordering as loss
  kFec = 3,        // marks an FEC repair frame (fec_codec.h)
};

struct InnerPacket {
  std::uint32_t flow = 0;  // 5-tuple hash; pure ACKs hash separately
  Ordering order = Ordering::kShortWait;
  bool is_pure_ack = false;  // TCP without payload
  bool is_tunnel = false;    // encapsulates other packets, which may be TCP

  ConstBytes ack;          // TCP header of a pure ACK; borrowed
  ConstBytes udp_payload;  // borrowed; empty for a fragment

  // Returns nullopt if the packet is truncated or not IP.
  static std::optional<InnerPacket> parse(ConstBytes packet);
};

// Sets ECN Congestion Experienced (RFC 3168). Returns false if the packet is not ECN-capable.
bool mark_congestion(Bytes packet);

}  // namespace ginnel::tunnel_arq

// Recognizes the flows, other than TCP, that carry a reliable transport: QUIC and nested tunnels.
//
// Such a transport takes a repaired packet that arrives out of order for a loss, and slows down. It
// then never builds a backlog, so its behavior alone does not distinguish it from real-time media.
#pragma once
#include <cstdint>
#include <utility>

#include "proto/tunnel_arq/inner_packet.h"

namespace ginnel::tunnel_arq {

class TransportDetector {
 public:
  // Takes each packet of a flow. Returns true if the flow appears to carry a reliable transport.
  bool update(const InnerPacket& packet) {
    if (packet.is_tunnel) return true;
    if (packet.udp_payload.empty()) return false;
    // QUIC can use any port, and its handshake may have bypassed link repair. The first byte of its
    // short header has the top bit clear (RFC 8999 section 5.2), and five bits that header
    // protection makes random (RFC 9001 section 5.4.1).
    const auto first = std::to_integer<std::uint8_t>(packet.udp_payload.front());
    const int step = first - std::exchange(previous_, first);
    if (first >= 0x80) {  // RTP, or fully encrypted
      evidence_ = 0;
    } else if (step == 0 || step == 1) {  // a message type or a counter
      if (evidence_ > 0) --evidence_;
    } else if (evidence_ < 2 * kEvidenceMin) {
      ++evidence_;
    }
    return evidence_ >= kEvidenceMin;
  }

 private:
  static constexpr int kEvidenceMin = 12;  // random bytes reach it once in several thousand packets

  std::uint8_t previous_ = 0;
  std::uint8_t evidence_ = 0;  // packets
};

}  // namespace ginnel::tunnel_arq

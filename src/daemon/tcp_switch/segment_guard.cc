#include "daemon/tcp_switch/segment_guard.h"

#include <lwip/priv/tcp_priv.h>

namespace ginnel::tcp_switch {
namespace {

// Numbers that are 2^31 apart have no defined order (RFC 1982 section 3.2), and lwIP's range checks
// fail around that distance. No window is as large as this limit (RFC 7323 section 2.3).
constexpr std::uint32_t kSequenceDistanceMax = 1u << 30;

bool is_comparable(std::uint32_t a, std::uint32_t b) {
  return std::min(a - b, b - a) < kSequenceDistanceMax;
}

// lwIP trims in-order segments to the window, but queues most others whole.
// Deviation: RFC 9293 section 3.10.7.4 accepts the part that is within the window.
bool would_queue_beyond_window(const tcp_pcb& pcb, const TcpSegment& segment) {
  const std::uint32_t length = segment.payload_bytes + (segment.has(TCP_FIN) ? 1 : 0);
  return length > 0 && TCP_SEQ_GT(segment.sequence, pcb.rcv_nxt) &&
         segment.sequence - pcb.rcv_nxt + length > pcb.rcv_wnd;
}

bool is_acceptable(const tcp_pcb& pcb, const TcpSegment& segment) {
  // In SYN-RECEIVED, lwIP accepts one ACK number, and responds to all others with a reset.
  if (segment.has(TCP_ACK) && pcb.state != SYN_RCVD &&
      !is_comparable(segment.acknowledged, pcb.lastack))
    return false;
  return is_comparable(segment.sequence, pcb.rcv_nxt) && !would_queue_beyond_window(pcb, segment);
}

// lwIP would move the FIN to the end of such data, even if that is outside the window.
bool extends_past_queued_fin(const tcp_pcb& pcb, const TcpSegment& segment) {
  if (segment.payload_bytes == 0) return false;
  for (const tcp_seg* queued = pcb.ooseq; queued; queued = queued->next) {
    if (TCPH_FLAGS(queued->tcphdr) & TCP_FIN)
      return TCP_SEQ_GT(segment.sequence + segment.payload_bytes,
                        queued->tcphdr->seqno + queued->len);
  }
  return false;
}

// lwIP would adopt the MSS without regard to the MTU. Version 2.1 would also let a SYN-ACK complete
// the handshake, and count its SYN as data.
void handle_repeated_syn(tcp_pcb& pcb, const TcpSegment& segment) {
  if (segment.sequence + 1 == pcb.rcv_nxt && tcp_rexmit(&pcb) == ERR_OK) tcp_output(&pcb);
}

}  // namespace

bool guard_segment(tcp_pcb& pcb, const TcpSegment& segment) {
  // In these cases, lwIP ignores the payload and changes state only on an exact match.
  if (pcb.state == SYN_SENT || segment.has(TCP_RST)) return true;
  if (pcb.state == SYN_RCVD && segment.has(TCP_SYN)) {
    handle_repeated_syn(pcb, segment);
    return false;
  }
  if (!is_acceptable(pcb, segment)) {
    tcp_send_empty_ack(&pcb);  // RFC 9293 section 3.10.7.4
    return false;
  }
  if (extends_past_queued_fin(pcb, segment)) tcp_free_ooseq(&pcb);
  return true;
}

}  // namespace ginnel::tcp_switch

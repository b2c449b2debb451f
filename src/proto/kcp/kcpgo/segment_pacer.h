// Paces traffic to a plain KCP peer by synthesizing ACK frames from its KCP ACKs. The echoed
// timestamp identifies the transmission, so each can have the unique packet number that
// PathTransport requires.
//
//   if (pacer.may_send(now, unacked_bytes)) ...   // send one data datagram
//   pacer.on_sent(now, segments, wire_bytes, has_more);
//   pacer.on_received(now, segments);             // for each incoming datagram
//
// Uses 16 bytes per segment in the window, in addition to the PathTransport.
#pragma once
#include "proto/congestion/path_transport.h"
#include "proto/kcp/sn_ring.h"

namespace ginnel::kcpgo {

class SegmentPacer {
 public:
  explicit SegmentPacer(kcp::Sn first) : una_(first), end_(first) {}

  // A flow with few `unacked_bytes` is considered interactive and may bypass the pacing delay.
  bool may_send(Instant now, std::size_t unacked_bytes) const;
  // When the pacing delay ends, or nullopt if blocked by the congestion window.
  std::optional<Instant> next_send(Instant now) const { return path_.next_send(now); }

  // Records an outgoing datagram. Datagrams without data elicit no ACK and are ignored.
  void on_sent(Instant now, ConstBytes segments, std::size_t bytes, bool has_more);
  void on_received(Instant now, ConstBytes segments);

  std::optional<Instant> next_timeout() const { return path_.next_timeout(); }
  void handle_timeout(Instant now);
  congestion::PathStats stats() const { return path_.stats(); }

 private:
  struct Transmission {
    std::uint32_t number = 0;
    bool in_flight = false;
    bool is_first = false;  // not a retransmission
    Instant sent_at;
  };
  void mark_acked(Instant now, Transmission& transmission);
  void advance_una(Instant now, kcp::Sn una);
  void infer_lost_acks(Instant now);
  void discard_outcomes();

  congestion::PathTransport path_;
  kcp::SnRing<Transmission> last_;  // latest transmission of each sn in [una_, end_)
  // The range of packet numbers acknowledged by the current datagram.
  std::uint32_t lowest_ = 0;
  std::uint32_t highest_ = 0;
  std::uint32_t largest_acked_ = 0;
  std::uint32_t span_ = 0;  // decaying maximum of that range's length
  kcp::Sn una_;
  kcp::Sn end_;
};

}  // namespace ginnel::kcpgo

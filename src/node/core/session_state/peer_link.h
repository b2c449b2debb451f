// The transport of one session's path, and the link repair on top of it. KCP streams and managed IP
// packets share its packet numbers, congestion window and pacer, so that they do not compete with
// each other at the bottleneck. Real-time IP packets are exempt from the window and the pacer.
//
//   link.push(now, packet);                                   // then wake the session
//   size = link.write_repaired(now, out, overhead);           // a packet of its own
//   size = link.number_stream_packet(now, packet, size, out); // after KCP frames
//   link.handle_frame(now, frame, deliver);                   // deliver() writes to the TUN device
//   if (*link.next_timeout() <= now) link.handle_timeout(now, deliver);
//   while (auto outcome = link.poll_outcome(now)) ...         // pass it to the KCP streams
//
// IP packets take 300 KB for sending and 60 KB for receiving, plus the buffered packets. Each
// buffer grows with its use, as far as the node's WindowBudget allows.
#pragma once
#include <array>
#include <functional>
#include <memory>
#include <optional>

#include "base/bytes.h"
#include "base/window_budget.h"
#include "node/core/session_state/message_duplicator.h"
#include "proto/congestion/path_transport.h"
#include "proto/recovery/tunables.h"
#include "proto/wire/frame.h"

// Forward declarations, since every node component includes this header.
namespace ginnel::tunnel_arq {
class Receiver;
class Sender;
}  // namespace ginnel::tunnel_arq

namespace ginnel::node {

class PeerLink {
 public:
  using Deliver = std::function<void(ConstBytes packet)>;

  // Worst case per IP packet, including the count byte of an FEC frame.
  static constexpr std::size_t kOverheadBytes = wire::kFrameHeaderBytes + 10;
  static constexpr std::size_t kNumberedBytes = wire::kFrameHeaderBytes + 4;

  // `budget` must outlive the link. Without one, the buffers keep their min_capacity().
  PeerLink(Instant now, std::optional<Nanoseconds> rtt, recovery::PacketNumber first,
           WindowBudget* budget = nullptr);
  ~PeerLink();

  congestion::PathTransport& path() { return path_; }
  const congestion::PathTransport& path() const { return path_; }
  // Limits duplicates and FEC relative to the data sent (link.overhead_max).
  void set_overhead_max(double ratio);
  double overhead_max() const { return overhead_max_; }
  void allow_tail_fec(bool is_allowed) { allows_tail_fec_ = is_allowed; }
  // The loss rate against which byte streams should protect their short flights, or 0.
  double tail_fec_loss() const;
  // Discards all queued and in-flight IP packets.
  void reset_sender();
  // Returns false if the IP packet was dropped.
  bool push(Instant now, ConstBytes packet);
  // Requests an empty numbered packet, to measure the RTT.
  void request_rtt_sample() { wants_rtt_sample_ = true; }

  // These return the size written, or 0. `overhead_bytes` covers encryption and the relay, UDP and
  // IP headers. With `defer_bulk`, the caller must poll again for bulk traffic.
  std::size_t write_repaired(Instant now, Bytes out, std::size_t overhead_bytes,
                             bool defer_bulk = false);
  // Writes a copy of a small message, or else an empty probe. Call when there is nothing else to
  // send.
  std::size_t write_copy_or_probe(Instant now, Bytes out, std::size_t overhead_bytes);
  std::size_t write_ack(Instant now, Bytes out);

  // Whether IP packets are queued, or the KCP streams had more data after their last packet.
  bool is_backlogged(Instant now) const;
  bool has_ip_backlog(Instant now) const;

  struct StreamPacket {
    std::size_t overhead_bytes = 0;
    bool has_more = false;  // the KCP streams have data waiting
    ConstBytes messages;    // frames to duplicate on a lossy path
  };
  // Appends a NUMBERED frame to the `size` bytes of frames in `out`. Returns the new size.
  std::size_t number_stream_packet(Instant now, const StreamPacket& packet, std::size_t size,
                                   Bytes out);

  // Capacities are in packets: the send buffer for kOut, and the reorder buffer for kIn.
  enum class Direction : std::uint8_t { kOut, kIn };
  static constexpr std::size_t min_capacity(Direction direction) {
    return direction == Direction::kOut ? 512 : 256;
  }
  std::size_t capacity(Direction direction) const;

  // Handles REPAIRED, NUMBERED and ACK frames.
  // Returns false if the frame is invalid.
  bool handle_frame(Instant now, const wire::Frame& frame, const Deliver& deliver);
  std::optional<Instant> next_timeout() const;
  void handle_timeout(Instant now, const Deliver& deliver);
  // Call when the session's route changes. Unless `is_validated`, nothing is retransmitted until a
  // probe is acknowledged.
  void restart(bool is_validated);
  // Drain after handle_frame(), handle_timeout() and restart().
  std::optional<recovery::PacketOutcome> poll_outcome(Instant now);
  // When the last numbered packet was sent or received, or nullopt while the link has work or
  // state.
  std::optional<Instant> idle_since() const;
  // Repair overhead relative to the data sent, since reset_stats().
  double overhead() const;
  // IP packets delivered despite an initial loss, since reset_stats().
  std::uint64_t recovered() const;
  void reset_stats();
  // IP packets that the send queue has dropped since reset_sender().
  std::uint64_t queue_drops() const;
  Instant last_push() const { return last_push_; }  // of an IP packet or a message

 private:
  struct Buffer {
    WindowGrant grant;     // for the memory beyond min_capacity()
    std::size_t peak = 0;  // packets, since the last review
  };

  Buffer& buffer(Direction direction) { return buffers_[static_cast<std::size_t>(direction)]; }
  std::size_t capacity_limit(Direction direction);
  void set_capacity(Instant now, Direction direction, std::size_t packets);
  void grow(Instant now, Direction direction);
  void review_capacities(Instant now);
  void ensure_receiver(std::uint32_t number);
  bool handle_repaired(Instant now, ConstBytes body, const Deliver& deliver);
  void deliver_buffered(const Deliver& deliver);
  void share_estimates(Instant now);
  void on_packet_sent(Instant now, std::size_t bytes);
  std::size_t append_number(Instant now, std::size_t size, std::size_t overhead_bytes, Bytes out);

  congestion::PathTransport path_;
  std::unique_ptr<tunnel_arq::Sender> sender_;
  std::unique_ptr<tunnel_arq::Receiver> receiver_;
  std::uint64_t recovered_ = 0;  // offset added to the current sender's count
  std::uint64_t bytes_before_ = 0, overhead_before_ = 0;  // sender counters at reset_stats()
  std::array<Buffer, 2> buffers_;                         // indexed by Direction
  std::optional<Instant> review_at_;                      // set while a buffer has a grant
  std::uint32_t last_number_ = 0;                         // last received
  std::uint8_t incarnation_ = 0;                          // of the latest sender
  Instant streams_backlogged_until_;  // expires, since streams may discard their backlog
  tunnel_arq::DuplicationPolicy duplication_;
  MessageDuplicator copies_;
  double stream_bytes_ = 0, stream_overhead_bytes_ = 0;  // estimated from the loss rate
  double overhead_max_ = kTunables.redundancy.default_ratio;
  bool wants_rtt_sample_ = false;
  bool allows_tail_fec_ = false;
  Instant polled_at_;  // earlier send timers have had their chance
  Instant last_push_;
  Instant last_arrival_;  // of a REPAIRED frame
  Instant last_active_;
};

}  // namespace ginnel::node

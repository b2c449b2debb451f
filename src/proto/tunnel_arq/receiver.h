// Tunnel ARQ receiver: deduplicates IP packets and restores the order within each flow.
//
//   Receiver receiver;
//   const auto result = receiver.receive(now, frame_body);
//   if (result) path.on_packet_received(now, result->number);
//   if (result && !result->packet.empty()) ... deliver it ...
//   while (auto feedback = receiver.poll_feedback()) path.send_feedback(*feedback);
//   for (auto p = receiver.poll(); !p.empty(); p = receiver.poll()) ... deliver p ...
//   if (receiver.next_timeout() <= now) receiver.handle_timeout(now);   // then poll()
//
// Each packet of a sender is delivered at most once. A gap blocks only its own flow, and only for a
// bounded time. The packets of an ordered flow leave in order, except for one that arrives after
// its gap was skipped or that precedes the first one seen.
//
// Use one instance per session, across all paths. Not thread-safe. Uses 50 KB, plus up to
// capacity() buffered packets and 2048 for FEC.
#pragma once
#include <array>
#include <map>
#include <optional>

#include "base/instant.h"
#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/fec_codec.h"
#include "proto/tunnel_arq/fifo.h"
#include "proto/tunnel_arq/flow_cache.h"
#include "proto/tunnel_arq/frame.h"
#include "proto/tunnel_arq/packet_store.h"

namespace ginnel::tunnel_arq {

class Receiver {
 public:
  struct Received {
    std::uint32_t number = 0;
    ConstBytes packet;  // borrowed from the frame; empty if buffered or duplicate
  };
  struct Stats {
    std::uint64_t packets = 0;  // delivered
    std::uint64_t duplicates = 0;
    std::uint64_t buffered = 0;      // arrived out of order
    std::uint64_t recovered = 0;     // by FEC
    std::uint64_t skipped_gaps = 0;  // not filled in time
    std::uint64_t dropped = 0;       // buffer full
  };

  // The capacity from which all FEC decoders are available.
  static constexpr std::size_t kFecCapacity = 2048;

  // `capacity` limits the reorder buffer, in packets. FEC decoders may store as many again, at 256
  // per bulk flow.
  explicit Receiver(std::size_t capacity = kDefaultCapacity);
  std::size_t capacity() const { return capacity_; }
  // Whether capacity is running low. The buffer holds what arrives while a gap is repaired, so its
  // use is itself a measurement of the bandwidth-delay product.
  bool needs_capacity() const { return store_.size() > capacity_ / 2 || lacks_decoder_; }
  // Lowering it drops no packets. Repeat the call until allocated() has followed.
  void set_capacity(std::size_t capacity);
  // The packets for which there is memory in the reorder buffer.
  std::size_t allocated() const { return store_.allocated(); }

  // On kBufferFull, the packet counts as lost and the gap is skipped, so call poll().
  Result<Received, Drop> receive(Instant now, ConstBytes body);
  Result<Received, Drop> receive(Instant now, const Frame& frame);
  // Returns the next deliverable buffered packet, or an empty span. Valid until the next call to
  // any method.
  ConstBytes poll();

  // Feedback for the peer's Sender::handle_feedback(), which avoids needless retransmissions.
  std::optional<std::uint32_t> poll_feedback();

  // Sets the smoothed RTT, which determines the reorder timeouts.
  void set_rtt(Nanoseconds rtt) { rtt_ = rtt; }

  std::optional<Instant> next_timeout() const { return next_expiry_; }
  void handle_timeout(Instant now);

  const Stats& stats() const { return stats_; }
  std::size_t buffered() const { return store_.size(); }

 private:
  struct Meta {
    std::uint32_t seq = 0;
    std::uint16_t flow = 0;
    Ordering order = Ordering::kUnordered;
    bool is_delivered = false;  // placeholder without a payload
    Instant received_at{};
  };
  struct Flow {
    std::uint32_t next_seq = 0;
    std::uint32_t buffered = 0;      // packets
    std::uint32_t bytes = 0;         // buffered bytes
    Instant expires{};               // when the first gap is skipped
    std::uint32_t reported_seq = 0;  // next_seq in the last cumulative feedback
    bool is_known = false;
    bool is_blocked = false;  // in blocked_
    bool is_ready = false;    // in ready_; next_seq is buffered
  };
  // A skipped sequence range. Late packets within it are still delivered, once.
  struct Gap {
    std::uint16_t flow = 0;
    std::uint32_t first = 0;
    std::uint32_t size = 0;  // 0 if unused
  };
  static constexpr std::size_t kDecoders = kFecCapacity / SourceWindow::kCapacity;
  static constexpr std::size_t kGaps = 256;  // the oldest is overwritten

  void reset_for_incarnation(std::uint8_t incarnation);
  Result<Received, Drop> handle_data(Instant now, const Frame& frame);
  Result<Received, Drop> handle_late(const Frame& frame);
  Result<Received, Drop> handle_out_of_order(Instant now, const Frame& frame, std::uint32_t ahead);
  bool buffer_packet(Instant now, const Frame& frame, bool is_delivered);
  void advance(std::uint16_t flow, std::uint32_t seq);
  void skip_gap(std::uint16_t flow);
  bool try_fill_gap(std::uint16_t flow, std::uint32_t seq);
  void add_gap(std::uint16_t flow, std::uint32_t first, std::uint32_t size);

  Result<Received, Drop> handle_duplicate(const Frame& frame);
  Result<Received, Drop> handle_overflow(std::uint16_t flow);
  void feed_decoder(Instant now, const Frame& frame);
  void drain_decoder(Instant now, std::uint16_t flow, FecDecoder& decoder);

  static std::uint64_t key(std::uint16_t flow, std::uint32_t seq);
  bool is_buffered(std::uint16_t flow, std::uint32_t seq) const {
    return buffered_.contains(key(flow, seq));
  }
  Slot first_buffered(std::uint16_t flow) const;
  void unlink(Slot slot);
  void arm_timer(Instant expiry);
  Nanoseconds reorder_timeout(Ordering order) const;

  std::array<Flow, Frame::kFlows> flows_{};
  std::size_t capacity_;
  PacketStore<Meta> store_;
  std::map<std::uint64_t, Slot> buffered_;  // by key()
  std::vector<std::uint16_t> blocked_;      // flows with buffered packets
  std::vector<std::uint16_t> ready_;        // for poll()
  FlowCache<FecDecoder, kDecoders> decoders_;
  bool lacks_decoder_ = false;
  Fifo<std::uint32_t> feedback_;
  Slot polled_ = kNoSlot;  // last returned by poll()
  std::array<Gap, kGaps> gaps_{};
  std::size_t gaps_used_ = 0;
  std::optional<std::uint8_t> incarnation_;
  std::uint32_t largest_number_ = 0;
  std::optional<Instant> next_expiry_;  // lower bound on the earliest expiry
  Nanoseconds rtt_ = kTunables.arq.initial_rtt;
  Stats stats_;
};

}  // namespace ginnel::tunnel_arq

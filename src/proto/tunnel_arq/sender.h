// Tunnel ARQ sender: queues IP packets and retransmits the lost ones.
//
//   Sender sender;
//   if (!sender.push(now, packet)) ... dropped: not IP, too large, or the queue is full ...
//   ... before each of the following packets that is not urgent, drain write_real_time() ...
//   while (path.may_send(now) || (sender.is_urgent(now) && path.may_send_urgent(now))) {
//     const auto number = path.next_number();
//     const std::size_t size = sender.write(now, number, out);
//     if (size == 0) break;
//     path.on_packet_sent(now, datagram_bytes(size), !sender.has_packet(now));
//   }
//   if (path.wants_probe()) ... use write_probe(), or send an empty numbered packet ...
//   while (auto outcome = path.poll_outcome()) sender.handle_outcome(now, *outcome);
//   sender.set_path(...);   // periodically, from path.stats()
//
// Delivery is not guaranteed. The sender retransmits a packet only a limited number of times and
// only while it is still useful, and then leaves recovery to the protocol in the tunnel. No flow
// can fill the buffer, and duplicates and FEC stay within their budget.
//
// Sparse flows (ssh, ping, DNS, connection setup) have priority for up to 3/4 of the bandwidth, and
// their packets are duplicated according to the loss rate (duplication.h). Bulk flows are
// fair-queued, with CoDel marking or dropping to keep the queues short.
//
// Real-time flows (video, games) do not slow down when their packets wait. Unless they have a
// lasting backlog, they leave through write_real_time(), outside congestion control, as in a plain
// tunnel.
//
// Use one instance per session, across all paths. Not thread-safe. Uses 300 KB, plus up to
// capacity() queued or in-flight packets.
#pragma once
#include <array>
#include <bitset>
#include <optional>

#include "base/instant.h"
#include "proto/recovery/sent_packet_tracker.h"
#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/codel.h"
#include "proto/tunnel_arq/download_detector.h"
#include "proto/tunnel_arq/duplication.h"
#include "proto/tunnel_arq/fec_scheduler.h"
#include "proto/tunnel_arq/flow_queues.h"
#include "proto/tunnel_arq/frame.h"
#include "proto/tunnel_arq/overload_detector.h"
#include "proto/tunnel_arq/packet_store.h"
#include "proto/tunnel_arq/redundancy_budget.h"
#include "proto/tunnel_arq/transport_detector.h"

namespace ginnel::tunnel_arq {

class Sender {
 public:
  static constexpr std::size_t kPacketBytesMax = 1520;
  static constexpr std::size_t kOverheadBytes = Frame::kHeaderBytes;
  // The path tracks a real-time packet like any other, but the packet must not use up the window
  // and pacing rate of the other flows. It therefore counts as the smallest possible size, in
  // bytes.
  static constexpr std::size_t kRealTimeCharge = 1;

  struct PathParams {
    double rate = 0;  // bytes per second; 0 if unknown
    Nanoseconds rtt = kTunables.arq.initial_rtt;
    double loss = 0;                              // 0..1
    double random_loss = loss;                    // excludes queue drops; determines the FEC ratio
    double burst = 1;                             // mean loss burst length
    std::uint8_t copies = copies_for_loss(loss);  // per sparse packet
    double prior_loss = 0;                        // the least random_loss to assume at first
    bool has_queue = false;                       // at the bottleneck

    static PathParams from(const congestion::PathStats& path, std::uint8_t sparse_copies);
  };
  // Byte counts refer to the inner IP packets.
  struct Stats {
    std::uint64_t packets = 0;  // first transmissions
    std::uint64_t bytes = 0;
    std::uint64_t retransmitted = 0;
    std::uint64_t duplicated = 0;
    std::uint64_t fec_packets = 0;
    std::uint64_t overhead_bytes = 0;  // retransmissions, duplicates and FEC
    std::uint64_t lost = 0;            // transmissions
    std::uint64_t recovered = 0;       // delivered although the first transmission was lost
    std::uint64_t abandoned = 0;       // never acknowledged
    std::uint64_t marked = 0;          // with ECN CE
    std::uint64_t dropped = 0;         // by AQM or on overflow
  };

  // Increment `incarnation` for each new Sender in a session, so that the peer resets its flow
  // state.
  explicit Sender(std::uint8_t incarnation = 0, std::size_t capacity = kDefaultCapacity);

  // Limit on queued and in-flight packets, from 512 to kCapacityMax.
  std::size_t capacity() const { return capacity_; }
  bool needs_capacity() const { return store_.size() + kSparseReserve > capacity_ * 3 / 4; }
  // The most that the path can use, according to its bandwidth-delay product.
  static std::size_t useful_capacity(const congestion::PathStats& path);
  // Lowering it drops no packets. Repeat the call until allocated() has followed.
  void set_capacity(std::size_t capacity);
  std::size_t allocated() const { return store_.allocated(); }  // packets
  // No-op unless the sender is empty.
  void shrink_to(std::size_t capacity);

  // Returns false if the packet was dropped.
  bool push(Instant now, ConstBytes packet);
  // Writes the next frame (frame.h) and returns its size. Returns 0 if there is none, or if it does
  // not fit, in which case it stays queued.
  std::size_t write(Instant now, recovery::PacketNumber number, Bytes out);
  // The same for real-time packets. Call it first, unless the path permits an urgent packet, and
  // report kRealTimeCharge to the path instead of the size.
  std::size_t write_real_time(Instant now, recovery::PacketNumber number, Bytes out);
  // Retransmits the latest in-flight packet as a PTO probe, at most twice per packet. Returns 0 if
  // there is none.
  std::size_t write_probe(Instant now, recovery::PacketNumber number, Bytes out);
  // Ignores packet numbers that this sender did not use.
  void handle_outcome(Instant now, const recovery::PacketOutcome& outcome);
  // Takes a value from the peer's Receiver::poll_feedback().
  void handle_feedback(std::uint32_t bits);
  void set_path(const PathParams& path);

  // Limits duplicates and FEC relative to the data sent. Retransmissions are exempt.
  void set_redundancy_ratio(double ratio) { redundancy_.set_ratio(ratio); }

  // Whether write() has a packet ready.
  bool has_packet(Instant now) const;
  // Whether a sparse flow has a packet ready.
  bool is_urgent(Instant now) const;
  // When the next scheduled packet is due.
  std::optional<Instant> next_timeout() const;

  const Stats& stats() const { return stats_; }
  std::size_t packets() const { return store_.size(); }  // queued or in flight

 private:
  struct Meta {
    std::uint32_t seq = 0;
    std::uint16_t flow = 0;
    std::uint16_t first_number = 0;  // low 16 bits
    Ordering order = Ordering::kUnordered;
    std::uint8_t refs = 0;       // held by queues and transmissions; 0 if freed
    std::uint8_t in_flight = 0;  // transmissions without an outcome
    DuplicateSchedule copies;
    std::uint8_t retransmits = 0;
    std::uint8_t probes = 0;
    bool is_sparse = false;
    bool is_low_rate = false;  // low-rate flow, but queued in queues_
    bool is_unpaced = false;   // sent by write_real_time(), and without an outcome
    bool is_pure_ack = false;
    bool has_seq = false;  // sent at least once
    bool is_acked = false;
    bool first_was_lost = false;
    Instant enqueued_at{};
    bool is_recovered() const { return first_was_lost && is_acked; }
  };
  struct Flow {
    std::uint32_t next_seq = 0;
    std::uint32_t cumulative_ack = 0;  // all earlier packets were delivered
    float load = 0;                    // leaky bucket in bytes, for sparse classification
    std::uint32_t urgent = 0;          // unsent non-ACK packets in urgent_
    Instant loaded_at{};
    CoDel codel;
    Slot held_ack = kNoSlot;      // pure ACK that a later one may supersede
    std::uint16_t real_time = 0;  // packets in real_time_
    TransportDetector transport;
    DownloadDetector download;
    Instant acked_at{};  // when the last pure ACK was sent
  };
  struct ScheduledPacket {
    Instant at{};
    Slot slot = kNoSlot;
  };
  // Slots reserved for sparse flows.
  static constexpr std::size_t kSparseReserve = 256;
  static constexpr std::size_t kStages = kTunables.duplication.gaps.size();

  bool hold_ack(Instant now, std::uint16_t id, ConstBytes packet, const InnerPacket& inner);
  void release_acks(Instant now);
  bool is_download(Instant now, Flow& flow, const InnerPacket& inner) const;
  void demote_lasting_backlog(Instant now);
  Slot pop_real_time();
  bool update_flow_rate(Instant now, Flow& flow, std::size_t bytes) const;
  CoDel::Params codel_params(Ordering order) const;
  bool can_enqueue(std::uint16_t flow, Ordering order, std::size_t bytes) const;
  bool needs_fec(std::uint16_t flow) const;
  Slot next_copy(Instant now, Fifo<ScheduledPacket>& stage);
  Slot next_from_queues(Instant now);
  bool is_stale(Instant now, Instant since) const;
  void discard_all(Instant now);
  bool apply_aqm(Instant now, Slot slot);
  Slot next_slot(Instant now);
  Slot next_sparse(Instant now);
  Slot next_bulk(Instant now);
  std::size_t transmit(Instant now, recovery::PacketNumber number, Slot slot, Bytes out);
  bool is_obsolete(Slot slot);
  void schedule_copy(Instant now, Slot slot);
  void retransmit(Instant now, Slot slot);
  bool needs_copy(const Meta& meta) const;
  bool is_last(const Meta& meta) const;
  bool should_retransmit(Instant now, const Meta& meta) const;
  bool is_too_old(Instant now, const Meta& meta) const;
  void release(Slot slot);

  std::uint8_t incarnation_;
  std::size_t capacity_;
  PathParams path_;
  PacketStore<Meta> store_;
  std::array<Flow, Frame::kFlows> flows_{};
  Fifo<Slot> urgent_;            // sparse packets
  std::size_t sparse_debt_ = 0;  // sparse bytes not yet offset by bulk bytes
  Fifo<Slot> real_time_;
  OverloadDetector overload_;
  std::bitset<Frame::kFlows> floods_;  // real-time flows that stay in queues_ until they are empty
  Fifo<ScheduledPacket> held_acks_;
  Fifo<Slot> retransmit_;  // lost bulk packets
  FecScheduler fec_;
  RedundancyBudget redundancy_;
  std::optional<Instant> unacked_since_;
  bool has_discarded_ = false;  // since the last ACK
  FlowQueues queues_;
  std::size_t low_rate_queued_ = 0;  // packets in queues_
  // Queues of scheduled copies, each ordered by time. The last queue is for bulk flows, whose
  // copies are paced.
  std::array<Fifo<ScheduledPacket>, kStages + 1> copies_;
  Slot pending_ = kNoSlot;            // selected, but did not fit
  std::vector<Slot> slot_by_number_;  // in-flight transmissions
  recovery::PacketNumber last_number_ = 0;
  Stats stats_;
};

}  // namespace ginnel::tunnel_arq

// Sends IP packets over a path that loses some, and sends those again.
//
//   Sender sender;
//   if (!sender.push(now, packet)) ... dropped: no IP packet, too large, or the queue is full ...
//   while (pace.may_send(now) || (sender.is_urgent() && pace.may_send_urgent())) {
//     const auto number = pace.next_number();
//     const std::size_t size = sender.write(now, number, out);     // the body of a frame
//     if (size == 0) break;
//     pace.sent(now, number, datagram_bytes(size), !sender.has_packet());
//   }
//   if (pace.wants_probe()) ... the same with write_probe(), or else an empty numbered packet ...
//   while (auto outcome = pace.poll_outcome()) sender.handle(now, *outcome);
//   sender.set_path(now and then: rate, round trip and loss as in pace.figures());
//
// The flows in it share the path evenly, and packets of thin flows (ssh, ping, DNS, the first
// packets of a connection) go first, with up to three quarters of the path. A thin flow's packet is
// sent several times, some ms apart, so that a loss costs no round trip; how often depends on
// the loss (copies.h). A thick flow's packet is kept until it arrived, and sent again when it is
// lost. Where a flow brings more than the path takes, its packets are marked (ECN) or dropped, one
// for each round trip, before the queue gets long.
//
// One object for each session, over all its paths: after pace.restart() all packets under way are
// reported lost. Single-threaded. Memory: 300 KB, and up to 8192 packets that wait or are under
// way.
#pragma once
#include <array>
#include <optional>

#include "base/instant.h"
#include "proto/pace/flight.h"
#include "proto/repair/coded_flows.h"
#include "proto/repair/copies.h"
#include "proto/repair/extra_bytes.h"
#include "proto/repair/flow_queues.h"
#include "proto/repair/frame.h"
#include "proto/repair/packet_store.h"
#include "proto/repair/queue_control.h"

namespace ginnel::repair {

class Sender {
 public:
  static constexpr std::size_t kPacketsMax = 1 << 13;  // then push() refuses
  static constexpr std::size_t kPacketBytesMax = 1520;
  static constexpr std::size_t kOverheadBytes = Frame::kHeaderBytes;

  struct Path {
    double rate = 0;  // bytes per second; 0: not known yet
    Nanoseconds round_trip = 200ms;
    double loss = 0;          // 0..1
    double link_loss = loss;  // without what a full queue drops: only that is worth a code
    double burst = 1;         // packets that are lost in a row, on average
    std::uint8_t copies = copies_for(loss);  // of a thin packet
  };
  // Bytes are those of IP packets.
  struct Figures {
    std::uint64_t packets = 0;  // sent for the first time
    std::uint64_t bytes = 0;
    std::uint64_t repeated = 0;     // sent again after a loss
    std::uint64_t copied = 0;       // sent again in case of a loss
    std::uint64_t coded = 0;        // coded packets (code.h)
    std::uint64_t bytes_extra = 0;  // of both
    std::uint64_t lost = 0;         // transmissions
    std::uint64_t saved = 0;        // packets that arrived though their first transmission was lost
    std::uint64_t given_up = 0;     // packets that never arrived, as far as is known
    std::uint64_t marked = 0;       // to slow their senders down
    std::uint64_t dropped = 0;      // for the same reason, or for want of room
  };

  // `run`: the last one for this session plus one, when an earlier Sender was destroyed: its flows
  // are over.
  explicit Sender(std::uint8_t run = 0, std::size_t room = kPacketsMax);

  // For packets that wait or are under way: 512 to kPacketsMax.
  std::size_t room() const { return room_; }
  bool wants_room() const {
    return room_ < kPacketsMax && store_.size() + kThinPlaces > room_ * 3 / 4;
  }
  void raise_room(std::size_t room);
  // Frees the memory beyond that, if there is no packet.
  void shrink_to(std::size_t room);

  // False: dropped.
  bool push(Instant now, ConstBytes packet);
  // The body of the next frame (frame.h): the packet and 9 bytes more. 0: nothing to send, or no
  // room for it (then it still waits).
  std::size_t write(Instant now, pace::Number number, Bytes out);
  // A packet under way once more, whatever the queue holds; each at most twice. 0: none.
  std::size_t write_probe(Instant now, pace::Number number, Bytes out);
  // Outcomes of other numbers than those given to write() are ignored.
  void handle(Instant now, const pace::Outcome& outcome);
  // What the other end's Receiver::poll_note() gave, and pace.poll_note() here.
  void handle_note(std::uint32_t bits);
  void set_path(const Path& path) {
    path_ = path;
    extra_.set_copies(path.copies);
    coded_.set_path(path.link_loss, path.burst, path.round_trip);
  }

  // How many bytes of copies and coded packets may go, as a share of the packets themselves. What
  // is lost is sent again whatever this says.
  void set_extra_max(double share) { extra_.set_share(share); }

  // write() would give something now.
  bool has_packet(Instant now) const;
  // It would be of a thin flow: somebody may wait for it.
  bool is_urgent(Instant now) const;
  // There is a thick flow that is no TCP, such as video. It may not slow down when it has to wait.
  bool has_datagram_flow(Instant now) const { return now < datagrams_until_; }
  // A copy is due then.
  std::optional<Instant> next_timeout() const;

  const Figures& figures() const { return figures_; }
  std::size_t packets() const { return store_.size(); }  // that wait or are under way

 private:
  struct Meta {
    std::uint32_t place = 0;
    std::uint16_t flow = 0;
    std::uint16_t first = 0;  // the low bits of its first number
    Order order = Order::kLoose;
    std::uint8_t uses = 0;       // by queues, and by numbers under way; 0: gone
    std::uint8_t under_way = 0;  // numbers without an outcome
    Copies copies;               // of this transmission
    std::uint8_t repeats = 0;
    std::uint8_t probes = 0;
    bool is_thin = false;
    bool is_light = false;  // its flow sends little, but it waits in that flow's queue
    bool is_plain_ack = false;
    bool is_placed = false;  // sent at least once
    bool has_arrived = false;
    bool has_lost = false;  // its first transmission
    Instant pushed{};
    bool is_saved() const { return has_lost && has_arrived; }
  };
  struct Flow {
    std::uint32_t next_place = 0;
    std::uint32_t arrived_until = 0;  // all before this place are there
    float load = 0;                   // bytes, less what a thin flow may send
    std::uint32_t urgent = 0;         // packets in urgent_ that were never sent, but ACKs
    Instant loaded_at{};
    QueueControl control;
    Slot ack = kNoSlot;  // a plain ACK that waits for one that says more
    Instant acked_at{};  // when one went
  };
  struct Copy {
    Instant at{};
    Slot slot = kNoSlot;
  };
  // Thick flows leave so many places of the store to thin ones.
  static constexpr std::size_t kThinPlaces = 256;
  static constexpr std::size_t kStages = kCopyGaps.size();

  bool hold_ack(Instant now, std::uint16_t id, ConstBytes packet, const InnerPacket& inner);
  void release_acks(Instant now);
  bool sends_little(Instant now, Flow& flow, std::size_t bytes) const;
  QueueControl::Times times_for(Order order) const;
  bool has_room(std::uint16_t flow, Order order, std::size_t bytes) const;
  bool needs_code(std::uint16_t flow) const;
  Slot next_copy(Instant now, Fifo<Copy>& stage);
  Slot next_of_flows(Instant now);
  bool nobody_answers(Instant now) const;
  void forget_packets();
  bool slows_down(Instant now, Slot slot);
  Slot next_slot(Instant now);
  Slot next_thin(Instant now);
  Slot next_thick(Instant now);
  std::size_t transmit(Instant now, pace::Number number, Slot slot, Bytes out);
  bool is_there(Slot slot);
  void repeat_late(Instant now);
  void plan_copy(Instant now, Slot slot);
  void repeat(Instant now, Slot slot);
  bool needs_copy(const Meta& meta) const;
  bool is_last(const Meta& meta) const;
  bool is_worth_repeating(Instant now, const Meta& meta) const;
  void release(Slot slot);

  std::uint8_t run_;
  std::size_t room_;
  Path path_;
  PacketStore<Meta> store_;
  std::array<Flow, Frame::kFlows> flows_{};
  Fifo<Slot> urgent_;         // of thin flows
  std::size_t thin_row_ = 0;  // their bytes, less what the turns of thick flows make up for
  Fifo<Copy> acks_;           // that wait
  Fifo<Slot> repeat_;         // lost ones of thick flows
  Fifo<Copy> late_;           // lost ones that coded packets may have brought back
  CodedFlows coded_;
  ExtraBytes extra_;
  std::optional<Instant> unanswered_since_;  // nothing has arrived since then
  bool has_forgotten_ = false;               // packets, since then
  Instant datagrams_until_{};
  FlowQueues queues_;
  std::size_t light_waiting_ = 0;  // packets there
  // Each in order of time. The last one is of thick flows, which wait for the pace.
  std::array<Fifo<Copy>, kStages + 1> copies_;
  Slot chosen_ = kNoSlot;      // there was no room for it
  std::vector<Slot> numbers_;  // what is under way, by number
  pace::Number last_number_ = 0;
  Figures figures_;
};

}  // namespace ginnel::repair

// Takes repaired IP packets apart again: each packet once, and each inner flow in its order.
//
//   Receiver receiver;
//   const auto got = receiver.receive(now, frame_body);
//   if (got) pace.received(now, got->number);
//   if (got && !got->packet.empty()) ... pass it on: it is next in its flow ...
//   while (auto note = receiver.poll_note()) pace.tell(*note);
//   for (auto p = receiver.poll(); !p.empty(); p = receiver.poll()) ... these had waited ...
//   if (receiver.next_timeout() <= now) receiver.handle_timeout(now);   // then poll()
//
// A packet behind a hole in its flow waits for the repetition of what is missing, but not for long;
// other flows never wait for it. One object for each session, over all its paths. Single-threaded.
// Memory: 50 KB, up to 8192 packets that wait, and up to 2048 for coded ones.
#pragma once
#include <array>
#include <map>
#include <optional>

#include "base/instant.h"
#include "proto/repair/code.h"
#include "proto/repair/fifo.h"
#include "proto/repair/flow_slots.h"
#include "proto/repair/frame.h"
#include "proto/repair/packet_store.h"

namespace ginnel::repair {

class Receiver {
 public:
  struct Got {
    std::uint32_t number = 0;
    ConstBytes packet;  // in the frame that was given; empty: waits for others, or came before
  };
  struct Figures {
    std::uint64_t packets = 0;  // passed on
    std::uint64_t duplicates = 0;
    std::uint64_t waited = 0;     // behind a hole
    std::uint64_t recovered = 0;  // by coded packets
    std::uint64_t holes = 0;      // that were not filled in time
    std::uint64_t dropped = 0;    // no room
  };

  static constexpr std::size_t kWaitingMax = 1 << 13;  // packets; then the hole is given up

  // `waiting_max`: at most kWaitingMax. Packets that come faster than holes are filled are lost
  // then. As many again may be kept for coded packets: 256 of each thick flow.
  explicit Receiver(std::size_t waiting_max = kWaitingMax);
  std::size_t room() const { return waiting_max_; }
  // It may soon have too little, and can take more.
  bool wants_room() const;
  void raise_room(std::size_t waiting_max);

  // Drop: kMalformed, kOldRun, kNoRoom. With the last one the packet counts as lost, and poll() has
  // those that waited before it.
  Result<Got, Drop> receive(Instant now, ConstBytes body);
  Result<Got, Drop> receive(Instant now, const Frame& frame);
  // The next packet that has waited long enough; empty: none. Valid until the next call of
  // anything.
  ConstBytes poll();

  // For Sender::handle_note at the other end: a packet that was lost is here all the same. Without
  // it the packet is sent again in vain.
  std::optional<std::uint32_t> poll_note();

  // How long a round trip on the path takes, from pace.usual_trip(): it says how long to wait.
  void set_round_trip(Nanoseconds trip) { round_trip_ = trip; }

  std::optional<Instant> next_timeout() const { return next_expiry_; }
  void handle_timeout(Instant now);

  const Figures& figures() const { return figures_; }
  std::size_t waiting() const { return store_.size(); }

 private:
  struct Meta {
    std::uint32_t place = 0;
    std::uint16_t flow = 0;
    Order order = Order::kLoose;
    bool is_passed_on = false;  // only its place is kept
    Instant at{};
  };
  struct Flow {
    std::uint32_t next = 0;     // the place that comes next
    std::uint32_t waiting = 0;  // packets behind it
    std::uint32_t bytes = 0;    // in them
    Instant expires{};          // then the hole before the first of them is given up
    std::uint32_t told = 0;     // `next`, when the sender was told last
    bool is_known = false;
    bool is_open = false;   // in open_
    bool is_ready = false;  // in ready_: what comes next is there
  };
  // Places that were given up: a late packet is still passed on, once.
  struct Gap {
    std::uint16_t flow = 0;
    std::uint32_t first = 0;
    std::uint32_t size = 0;  // 0: none
  };
  static constexpr std::size_t kDecoders = 8;
  static constexpr std::size_t kGaps = 256;  // then the oldest one is forgotten

  void begin_run(std::uint8_t run);
  Result<Got, Drop> take(Instant now, const Frame& frame);
  Result<Got, Drop> take_late(const Frame& frame);
  Result<Got, Drop> take_early(Instant now, const Frame& frame, std::uint32_t ahead);
  bool hold(Instant now, const Frame& frame, bool is_passed_on);
  void advance(std::uint16_t flow, std::uint32_t place);
  void give_up_hole(std::uint16_t flow);
  bool fills_gap(std::uint16_t flow, std::uint32_t place);
  void add_gap(std::uint16_t flow, std::uint32_t first, std::uint32_t size);

  Result<Got, Drop> refuse_duplicate(const Frame& frame);
  Result<Got, Drop> refuse_for_room(std::uint16_t flow);
  void note_for_code(Instant now, const Frame& frame);
  void take_recovered(Instant now, std::uint16_t flow, Decoder& decoder);

  static std::uint64_t key(std::uint16_t flow, std::uint32_t place);
  bool is_waiting(std::uint16_t flow, std::uint32_t place) const {
    return waiting_.contains(key(flow, place));
  }
  Slot first_waiting(std::uint16_t flow) const;
  void forget(Slot slot);
  void expect(Instant expiry);
  Nanoseconds patience(Order order) const;

  std::array<Flow, Frame::kFlows> flows_{};
  std::size_t waiting_max_;
  PacketStore<Meta> store_;
  std::map<std::uint64_t, Slot> waiting_;   // by key()
  std::vector<std::uint16_t> open_;         // flows in which something waits
  std::vector<std::uint16_t> ready_;        // for poll()
  FlowSlots<Decoder, kDecoders> decoders_;  // of thick flows
  bool lacks_decoder_ = false;
  Fifo<std::uint32_t> notes_;
  Slot given_ = kNoSlot;  // what poll() returned last
  std::array<Gap, kGaps> gaps_{};
  std::size_t gaps_used_ = 0;
  std::optional<std::uint8_t> run_;
  std::uint32_t newest_ = 0;            // number
  std::optional<Instant> next_expiry_;  // not later than the first one
  Nanoseconds round_trip_ = 200ms;
  Figures figures_;
};

}  // namespace ginnel::repair

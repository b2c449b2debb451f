// Routes packets through the topology, with one event per link that adds delay:
//
// 1. The packet enters the sender's uplink.
// 2. The zone's router decrements the TTL and looks up the destination, falling back to the
//    gateway.
// 3. The packet crosses the pair's extra link, if any, and the destination's downlink.
// 4. A machine receives it, or a NAT translates it and step 2 repeats in the next zone.
//
// Drops are counted by reason. The fabric never calls hosts; it returns deliveries to the caller.
#pragma once
#include <array>
#include <optional>

#include "sim/world/event_queue.h"
#include "sim/world/packet.h"
#include "sim/world/topology.h"
#include "sim/world/trace.h"

namespace ginnel::sim {

struct Delivery {
  MachineId machine;
  AttachmentId at;
  std::uint32_t packet = 0;  // free with Fabric::release()
};

// An outgoing datagram.
struct Datagram {
  Endpoint source;
  Endpoint target;
  std::uint8_t ttl = 64;
  std::uint8_t ecn = 0;
  ConstBytes bytes;
};

class Fabric {
 public:
  Fabric(Topology& topology, EventQueue& queue, Trace& trace, Rng rng)
      : net_(topology), queue_(queue), trace_(trace), rng_(std::move(rng)) {}
  Fabric(const Fabric&) = delete;
  Fabric& operator=(const Fabric&) = delete;

  // Returns the MTU of the sender's own link if the packet is larger (a real kernel would return
  // EMSGSIZE). A packet that is too big for a later link is lost there, since DF is always set.
  std::optional<std::size_t> send(Instant now, AttachmentId from, const Datagram& datagram);
  // Handles a packet's scheduled event.
  std::optional<Delivery> advance(Instant now, std::uint32_t packet);

  Packet& packet(std::uint32_t index) { return pool_[index]; }
  void release(std::uint32_t packet) { pool_.release(packet); }
  void drop(Instant now, std::uint32_t packet, DropReason reason);
  // Records a drop that has no pooled packet.
  void count_drop(Instant now, AttachmentId at, const Datagram& datagram, DropReason reason);

  std::uint64_t dropped(DropReason reason) const {
    return dropped_[static_cast<std::size_t>(reason)];
  }
  std::uint64_t dropped_total() const;
  std::size_t packets_in_flight() const { return pool_.in_use(); }

 private:
  // These return true if the packet proceeds immediately, or false if it was scheduled or dropped.
  bool enter(Instant now, std::uint32_t packet, Link& link, Stage next, AttachmentId at);
  bool route_in_zone(Instant now, std::uint32_t packet);
  bool leave_by_gateway(Instant now, std::uint32_t packet, BoxId gateway);
  bool enter_box(Instant now, std::uint32_t packet, BoxId box);
  bool route_to_lan(Instant now, std::uint32_t packet, const Box& box);

  bool decrement_ttl(Packet& packet);
  void schedule(std::uint32_t packet, const Transit::Copy& copy);
  void corrupt(Packet& packet);

  Topology& net_;
  EventQueue& queue_;
  Trace& trace_;
  Rng rng_;
  PacketPool pool_;
  std::array<std::uint64_t, static_cast<std::size_t>(DropReason::kCount)> dropped_{};
};

}  // namespace ginnel::sim

// The receiving side of the forwarding plane. One receive of the socket, possibly a run of equally
// long datagrams (UDP_GRO), becomes packets for the TUN device, packets for other nodes, and items
// for the control thread.
//
//   ReceiveOutput out({.tcp = true});
//   for (std::size_t at = 0; at < run.bytes.size();) {
//     at += receiver.handle(now, table, run, at, out);    // stops early when `out` is full
//     flush(out);
//   }
//
//   1. classify          docs/wire/ginnel.md section 2: WireGuard, relay, or for control
//   2. relay             at a hub, hops 0: forward; hops 1: verify, strip, classify again
//   3. open              receiver index -> key pair, in place
//   4. look inside       keepalive, frames (for control), or IP packet
//   5. check the source  the inner source address must be routed to the same peer
//                        if there are access rules, they must allow the packet  (gate.h)
//   6. TUN               joined with its neighbours  (coalescer.h)
//
// All output refers to bytes in the receive buffer. For one thread; never allocates after
// construction.
#pragma once
#include "node/forward/coalescer.h"
#include "node/forward/icmp.h"
#include "node/forward/table.h"
#include "proto/relay/relay_table.h"

namespace ginnel::forward {

// The same fields as the result of a socket's receive.
struct ReceivedRun {
  Endpoint from;
  Address local;  // the destination address
  Bytes bytes;
  std::size_t segment_size = 0;  // bytes per datagram, the last may be shorter; 0: one datagram
  PathId path = kSocket;         // or kTcp
};

// Something for the control thread.
struct ToControl {
  enum class Kind : std::uint8_t {
    kDatagram,      // a handshake or STUN, unchanged
    kUnknownIndex,  // a data message whose index is not in the table, unchanged
    kFrames,        // plaintext of a packet that was opened under `index`
    kFacts,         // no bytes: `confirmed` and `is_new_source` about `index`
    kRelayed,       // for a node that this hub reaches by `from`, another hub's relay
    kAdvice,        // no bytes: `advice`, of this hub's relay
  };
  Kind kind = Kind::kDatagram;
  wg::Route from;
  Address local;
  wg::ReceiverIndex index;
  bool confirmed = false;      // the first packet under a `next` pair
  bool is_new_source = false;  // authenticated, and `from` is not where the table expects it
  bool can_wait = false;       // a heartbeat: its answer tells how long it waited
  Instant at;                  // kFrames: the arrival time
  relay::Advice advice;
  Bytes bytes;
};

// A packet that a hub forwards.
struct Relayed {
  Endpoint to;
  Bytes bytes;
  std::size_t segment_size = 0;  // of each datagram but the last
  std::size_t segments = 1;
  PathId path = kSocket;  // or kTcp
};

class ReceiveOutput {
 public:
  static constexpr std::size_t kControlMax = 256;
  static constexpr std::size_t kRelayedMax = 64;

  explicit ReceiveOutput(Coalescer::Options options) : tun(options) {
    control.reserve(kControlMax);
    relayed.reserve(kRelayedMax);
  }
  // A datagram adds at most one item to each list, or two to `control`.
  bool full() const {
    return tun.full() || control.size() + 2 > kControlMax || relayed.size() == kRelayedMax;
  }
  void clear() {
    tun.clear();
    control.clear();
    relayed.clear();
    answer = {};
  }

  Coalescer tun;
  std::vector<ToControl> control;
  std::vector<Relayed> relayed;
  ConstBytes answer;  // an IP packet for the session of its destination; one per batch is enough
};

// A change that the control thread makes to a hub's relay.
struct RelayChange {
  enum class Kind : std::uint8_t { kAdd, kMove, kRemove, kRate };
  Kind kind = Kind::kAdd;
  relay::Attachment attachment;  // kMove: index, path, to; kRemove: index
  std::uint64_t rate = 0;        // kRate: bytes per second of all nodes together
};

// Tells which of the overlay's address families, IPv4 and IPv6, lead to this host's TUN device.
struct Families {
  bool v4 = true;  // false: the host uses that range for something else
  bool v6 = true;  // false: the host has no IPv6
};

class Receiver {
 public:
  // An authenticated source that is not the expected one is reported at most once in this time per
  // peer.
  static constexpr Nanoseconds kSourceInterval = 100ms;

  // `relay_places`: the greatest number of nodes at this hub; 0: this node is no hub. A peer that
  // sends to a family that does not lead here gets an ICMP answer, so it tries the other family at
  // once.
  explicit Receiver(std::size_t relay_places = 0, Families families = {},
                    std::uint64_t relay_rate = relay::kUnlimited);

  // Handles the datagrams of `run` from byte `at` on until `out` is full. Returns the number of
  // bytes that it handled; 0 only if `out` was full already.
  std::size_t handle(Instant now, const ForwardingTable& table, const ReceivedRun& run,
                     std::size_t at, ReceiveOutput& out);
  // Handles a WireGuard message that arrived by `from` and went through the control thread; its
  // relay header, if it had one, is removed. `out` must not be full.
  void handle_unwrapped(Instant now, const ForwardingTable& table, const wg::Route& from,
                        const Address& local, Bytes message, ReceiveOutput& out);
  void apply(const RelayChange& change);

  const DropCounters& drops() const { return drops_; }
  // Null: this node is no hub.
  const relay::RelayTable* relay_table() const { return relay_ ? &*relay_ : nullptr; }

 private:
  struct Arrival {
    Instant now;
    const ForwardingTable& table;
    wg::Route from;
    Address local;
  };

  void handle_datagram(const Arrival& arrival, Bytes bytes, ReceiveOutput& out);
  void handle_relay(const Arrival& arrival, Bytes bytes, ReceiveOutput& out);
  void handle_from_hub(const Arrival& arrival, Bytes bytes, ReceiveOutput& out);
  void handle_wireguard(const Arrival& arrival, Bytes bytes, ReceiveOutput& out);
  void handle_opened(const Arrival& arrival, const Origin& origin, Bytes plaintext,
                     ReceiveOutput& out);
  static void hand_to_control(const Arrival& arrival, const Origin& origin, Bytes plaintext,
                              ReceiveOutput& out);
  void handle_ip(const Arrival& arrival, const Origin& origin, Bytes plaintext, ReceiveOutput& out);
  bool passes_gate(const Arrival& arrival, const Origin& origin, ConstBytes packet,
                   const IpPacket& ip, ReceiveOutput& out);
  void note_facts(const Arrival& arrival, const Origin& origin, ReceiveOutput& out);
  void lose(const Origin& origin, Drop why);
  void forward(const Transmit& transmit, Bytes bytes, ReceiveOutput& out);

  DropCounters drops_;
  std::optional<relay::RelayTable> relay_;
  Families families_;
  IcmpAnswers icmp_;
};

}  // namespace ginnel::forward

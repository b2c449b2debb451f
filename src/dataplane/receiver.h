// The dataplane receive path. Turns one socket read, possibly a UDP_GRO batch, into packets for the
// TUN device, packets to relay and items for the control thread.
//
//   ReceiveOutput out({.tcp = true});
//   for (std::size_t offset = 0; offset < batch.bytes.size();) {
//     offset += receiver.handle(now, table, batch, offset, out);  // stops when `out` is full
//     flush(out);
//   }
//
//   1. Classify  WireGuard, relay or other (docs/protocol.md)
//   2. Relay     hops 0: forward (hubs only); hops 1: verify, strip and classify again
//   3. Decrypt   in place, with the key pair for the receiver index
//   4. Dispatch  keepalive, frames or IP packet
//   5. Validate  inner source address and ACL (acl_gate.h)
//   6. Coalesce  for the TUN device (coalescer.h)
//
// All output points into the receive buffer. Single-threaded; never allocates after construction.
#pragma once
#include "dataplane/coalescer.h"
#include "dataplane/icmp.h"
#include "dataplane/sealed_batch.h"
#include "dataplane/shared_relay.h"
#include "dataplane/table.h"

namespace ginnel::dataplane {

// The result of one socket read.
struct ReceivedBatch {
  Endpoint from;
  Address local;  // the destination address
  Bytes bytes;
  std::size_t segment_size = 0;  // GRO segment size; 0 for a single datagram
  PathId path = kSocket;         // kSocket or kTcp
};

// Work for the control thread.
struct RxEvent {
  enum class Kind : std::uint8_t {
    kDatagram,       // a handshake or STUN, unchanged
    kUnknownIndex,   // a data message whose index is not in the table, unchanged
    kFrames,         // plaintext decrypted with `index`
    kSessionUpdate,  // reports `confirmed` and `is_new_source` for key pair `index`
    kRelayed,        // to be relayed through the hub in `from`
    kAdvice,         // a rate update from this hub's relay, in `advice`
  };
  Kind kind = Kind::kDatagram;
  wireguard::Route from;
  Address local;
  wireguard::ReceiverIndex index;
  wireguard::PeerHandle peer{};  // kFrames and kSessionUpdate only
  bool confirmed = false;        // first packet with the `next` key pair
  bool is_new_source = false;    // authenticated, but from or to an unexpected address
  bool deferrable = false;       // a heartbeat; its ACK reports the delay
  Instant received_at;           // kFrames only
  relay::RateUpdate advice;
  Bytes bytes;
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
    icmp_error = {};
  }

  Coalescer tun;
  std::vector<RxEvent> control;
  std::vector<SealedMessage> relayed;
  ConstBytes icmp_error;  // to send back through the tunnel; at most one per batch
};

// The overlay address families that the TUN device can lack.
struct Families {
  bool v6 = true;  // false if the host has no IPv6
};

class Receiver {
 public:
  // Rate limit, per peer, for reporting an unexpected source address.
  static constexpr Nanoseconds kSourceReportInterval = 100ms;

  // `relay` may be null, and must outlive the receiver. Receivers that share key pairs need
  // different queue numbers, below wireguard::kQueuesMax.
  // Packets for a disabled address family get an ICMP error so that the sender falls back quickly.
  explicit Receiver(SharedRelay* relay = nullptr, Families families = {}, std::size_t queue = 0)
      : relay_(relay), families_(families), queue_(queue) {}

  // Processes datagrams from `offset` until `out` is full. Returns the bytes consumed, which is 0
  // only if `out` was already full.
  std::size_t handle(Instant now, const ForwardingTable& table, const ReceivedBatch& batch,
                     std::size_t offset, ReceiveOutput& out);
  // Handles a WireGuard message reinjected by the control thread, with any relay header already
  // stripped. `out` must not be full.
  void handle_unwrapped(Instant now, const ForwardingTable& table, const wireguard::Route& from,
                        const Address& local, Bytes message, ReceiveOutput& out);

  const DropCounters& drops() const { return drops_; }

 private:
  struct RxContext {
    Instant now;
    const ForwardingTable& table;
    wireguard::Route from;
    Address local;
  };

  void handle_datagram(const RxContext& rx, Bytes bytes, ReceiveOutput& out);
  void handle_relay(const RxContext& rx, Bytes bytes, ReceiveOutput& out);
  void handle_from_hub(const RxContext& rx, Bytes bytes, ReceiveOutput& out);
  void handle_wireguard(const RxContext& rx, Bytes bytes, ReceiveOutput& out);
  void handle_decrypted(const RxContext& rx, const Origin& origin, Bytes plaintext,
                        ReceiveOutput& out);
  static void punt_to_control(const RxContext& rx, const Origin& origin, Bytes plaintext,
                              ReceiveOutput& out);
  void handle_ip(const RxContext& rx, const Origin& origin, Bytes plaintext, ReceiveOutput& out);
  bool passes_acl(const RxContext& rx, const Origin& origin, ConstBytes packet, const IpPacket& ip,
                  ReceiveOutput& out);
  void report_session_update(const RxContext& rx, const Origin& origin, ConstBytes plaintext,
                             ReceiveOutput& out);
  void count_peer_drop(const Origin& origin, Drop reason);
  void forward(const RxContext& rx, const Transmit& transmit, Bytes bytes, ReceiveOutput& out);

  DropCounters drops_;
  SharedRelay* relay_;
  Families families_;
  std::size_t queue_;
  IcmpErrorGenerator icmp_;
};

// Returns true if the packet only tests a path, so that its source is no reason to send there.
bool is_probing(ConstBytes plaintext);

}  // namespace ginnel::dataplane

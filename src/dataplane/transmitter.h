// The dataplane transmit path. Turns one TUN read into encrypted datagrams in a single pass.
//
//   while (transmitter.push(now, table, read, batch).outcome == Outcome::kFull) send(batch);
//
//   1. Parse    virtio and IP headers (tun_packet.h)
//   2. Route    longest-prefix match (table.h), then the ACL (acl_gate.h)
//   3. MTU      oversized packets get an ICMP error or are sent as FRAGMENT frames
//   4. Encrypt  each segment in its slot, then add the relay header
//
//   slot [ relay header 16, if relayed | WireGuard header 16 | segment | padding | tag 16 ]
//
// Single-threaded; never allocates after construction.
#pragma once
#include "dataplane/icmp.h"
#include "dataplane/sealed_batch.h"
#include "dataplane/table.h"
#include "dataplane/tun_packet.h"

namespace ginnel::dataplane {

enum class Outcome : std::uint8_t {
  kSealed,     // all segments are in the batch
  kFull,       // flush the batch, then push the same read again
  kToControl,  // no keys, or slow path: pass to the control thread
  kUnrouted,   // pass to the control thread, which looks the destination up and applies the ACL
  kDropped,    // write `icmp_error`, if any, to the TUN device
};

struct PushResult {
  Outcome outcome = Outcome::kDropped;
  ConstBytes icmp_error;          // virtio header and ICMP packet; valid until the next push
  std::size_t first_segment = 0;  // kToControl: earlier segments are in the batch
  wireguard::PeerHandle peer{};   // kToControl
};

class Transmitter {
 public:
  // Transmitters that share key pairs need different queue numbers, below wireguard::kQueuesMax.
  explicit Transmitter(std::size_t queue = 0);

  PushResult push(Instant now, const ForwardingTable& table, ConstBytes read, SealedBatch& batch);
  const DropCounters& drops() const { return drops_; }
  // Working memory, whose contents do not matter between calls.
  Bytes scratch() { return scratch_; }

 private:
  PushResult seal(Instant now, const TunPacket& packet, const Destination& to, SealedBatch& batch);
  PushResult seal_fragments(Instant now, const TunPacket& packet, const Destination& to,
                            SealedBatch& batch);
  void seal_slot(const Destination& to, std::uint64_t counter, std::size_t size, Bytes slot) const;
  PushResult reject(Instant now, const TunPacket& packet, const Destination* to);
  PushResult deny(Instant now, const TunPacket& packet);
  PushResult progress(const TunPacket& packet);
  PushResult drop(Drop reason);
  PushResult drop_oversized(const Destination& to);
  PushResult punt_to_control(const Destination& to);

  wireguard::Sender sender_;
  DropCounters drops_;
  IcmpErrorGenerator icmp_;
  std::size_t next_segment_ = 0;  // resume position after kFull
  std::uint32_t next_fragment_;   // packet id
  ByteVector scratch_;            // a segment that is split into fragments
};

}  // namespace ginnel::dataplane

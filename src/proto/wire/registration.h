// Hub registration and liveness.
//
//   REGISTER       0  sequence u32le    4  network info blob16
//                  …  link count u8 (<= 32), 24 bytes each:
//                     peer id 17, path kind u8, RTT u32le (us), loss u16le (of 65536)
//                  …  hub endpoint 18
//   REGISTERED     0  sequence u32le    4  relay index u24le    7  relay key 16
//                 23  observed endpoint 18   41  heartbeat u32le (ms)   45  hub epoch u64le
//                 53  probe port u16be
//   HEARTBEAT      0  sequence u32le    4  timestamp u64le   12  records digest 16
//                 28  interval u32le (ms)
//   HEARTBEAT_ACK  as HEARTBEAT, then 32  observed endpoint 18   50  ACK delay u32le (us)
//   RELAY_BIND     0  peer id 17
//   RELAY_BOUND    0  peer id 17   17  peer index u24le   20  relay index u24le   23  relay key 16
#pragma once
#include <ginnel/id.h>
#include <ginnel/types.h>

#include <vector>

#include "base/address.h"
#include "crypto/siphash.h"
#include "proto/wire/fields.h"
#include "proto/wire/frame.h"

namespace ginnel::wire {

inline constexpr std::size_t kLinksMax = 32;  // the least important links are omitted
inline constexpr std::uint32_t kHeartbeatMsMin = 100;
inline constexpr std::uint32_t kHeartbeatMsMax = 60'000;
inline constexpr std::uint32_t kIdleHeartbeatMsMax = 120'000;

// An active link of the reporting node.
struct LinkReport {
  static constexpr std::size_t kBytes = 24;

  Id peer;
  PathKind path = PathKind::kNone;
  std::uint32_t rtt_us = 0;
  std::uint16_t loss_per_65536 = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.peer, x.path, x.rtt_us, x.loss_per_65536);
    codec.require(x.path <= PathKind::kDirectTcp);
  }
  friend bool operator==(const LinkReport&, const LinkReport&) = default;
};

struct Register {
  static constexpr FrameType kType = FrameType::kRegister;

  std::uint32_t sequence = 0;
  ConstBytes network_info;  // borrowed; see parse_network_info()
  std::vector<LinkReport> links;
  Endpoint hub_endpoint{};  // at which the node reaches the hub over UDP, or zero

  static void layout(auto& codec, auto& x) {
    codec(x.sequence);
    codec.blob16(x.network_info);
    codec.list(x.links, kLinksMax);
    codec(x.hub_endpoint);
  }
};

struct Registered {
  static constexpr FrameType kType = FrameType::kRegistered;

  std::uint32_t sequence = 0;     // echoed from REGISTER
  std::uint32_t relay_index = 0;  // 1..2^24-1
  crypto::SipKey relay_key{};
  Endpoint observed;  // zero if REGISTER arrived over TCP
  std::uint32_t heartbeat_ms = 0;
  std::uint64_t hub_epoch = 0;
  std::uint16_t probe_port = 0;  // 0 if none

  static void layout(auto& codec, auto& x) {
    codec(x.sequence);
    codec.u24(x.relay_index);
    codec(x.relay_key, x.observed, x.heartbeat_ms, x.hub_epoch);
    codec.u16be(x.probe_port);
    codec.require(x.relay_index != 0);
    codec.require(x.heartbeat_ms >= kHeartbeatMsMin && x.heartbeat_ms <= kHeartbeatMsMax);
  }
  friend bool operator==(const Registered&, const Registered&) = default;
};

// Carries the digest of the sender's records so that the receiver can detect missing ones.
struct Heartbeat {
  static constexpr FrameType kType = FrameType::kHeartbeat;

  std::uint32_t sequence = 0;
  std::uint64_t timestamp = 0;  // opaque; echoed in the ACK
  std::array<std::uint8_t, 16> records_digest{};
  std::uint32_t interval_ms = 0;  // until the next heartbeat; the hub clamps it

  static void layout(auto& codec, auto& x) {
    codec(x.sequence, x.timestamp, x.records_digest, x.interval_ms);
  }
  friend bool operator==(const Heartbeat&, const Heartbeat&) = default;
};

struct HeartbeatAck {
  static constexpr FrameType kType = FrameType::kHeartbeatAck;

  Heartbeat state;  // echoed sequence and timestamp, with the hub's versions
  Endpoint observed;
  std::uint32_t ack_delay_us = 0;  // time the hub held the heartbeat

  static void layout(auto& codec, auto& x) { codec(x.state, x.observed, x.ack_delay_us); }
  friend bool operator==(const HeartbeatAck&, const HeartbeatAck&) = default;
};

// A node's rate limit at this relay, in bytes per second.
struct RelayRate {
  static constexpr FrameType kType = FrameType::kRelayRate;
  static constexpr std::uint64_t kRateMin = 1000;

  std::uint64_t max_rate = 0;      // without contention; both rates are 0 if unlimited
  std::uint64_t current_rate = 0;  // in [kRateMin, max_rate]
  bool is_limited() const { return current_rate > 0; }

  static void layout(auto& codec, auto& x) {
    codec(x.max_rate, x.current_rate);
    const bool is_in_range = x.current_rate >= kRateMin && x.current_rate <= x.max_rate;
    codec.require(is_in_range || (x.current_rate == 0 && x.max_rate <= 1));  // see kRelayOff
  }
  friend bool operator==(const RelayRate&, const RelayRate&) = default;
};
// The relay carries signaling but no traffic.
inline constexpr RelayRate kRelayOff{.max_rate = 1, .current_rate = 0};

// Asks a peer relay for a slot, in order to reach `peer`.
struct RelayBind {
  static constexpr FrameType kType = FrameType::kRelayBind;

  Id peer;

  static void layout(auto& codec, auto& x) { codec(x.peer); }
  friend bool operator==(const RelayBind&, const RelayBind&) = default;
};

struct RelayBound {
  static constexpr FrameType kType = FrameType::kRelayBound;

  Id peer;
  std::uint32_t peer_index = 0;   // 0 if the peer has no slot
  std::uint32_t relay_index = 0;  // 1..2^24-1
  crypto::SipKey relay_key{};

  static void layout(auto& codec, auto& x) {
    codec(x.peer);
    codec.u24(x.peer_index);
    codec.u24(x.relay_index);
    codec(x.relay_key);
    codec.require(x.relay_index != 0);
  }
  friend bool operator==(const RelayBound&, const RelayBound&) = default;
};

}  // namespace ginnel::wire

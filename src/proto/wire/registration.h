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
  friend bool operator==(const LinkReport&, const LinkReport&) = default;
};

// Returns nullopt if a field is invalid.
std::optional<LinkReport> read_link(Reader& r);
void write_link(Writer& w, const LinkReport& link);

struct Register {
  static constexpr FrameType kType = FrameType::kRegister;

  std::uint32_t sequence = 0;
  ConstBytes network_info;  // borrowed; see parse_network_info()
  std::vector<LinkReport> links;
  Endpoint hub_endpoint{};  // at which the node reaches the hub over UDP, or zero
};
// Errors: kTooMany (links), kBadField.
Result<Register, Drop> parse_register(ConstBytes body);
void encode(const Register& message, Writer& w);

struct Registered {
  static constexpr FrameType kType = FrameType::kRegistered;

  std::uint32_t sequence = 0;     // echoed from REGISTER
  std::uint32_t relay_index = 0;  // 1..2^24-1
  crypto::SipKey relay_key{};
  Endpoint observed;  // zero if REGISTER arrived over TCP
  std::uint32_t heartbeat_ms = 0;
  std::uint64_t hub_epoch = 0;
  std::uint16_t probe_port = 0;  // 0 if none
  friend bool operator==(const Registered&, const Registered&) = default;
};
// Errors: kBadField (relay index 0, heartbeat outside its limits).
Result<Registered, Drop> parse_registered(ConstBytes body);
void encode(const Registered& message, Writer& w);

// Carries the digest of the sender's records so that the receiver can detect missing ones.
struct Heartbeat {
  static constexpr FrameType kType = FrameType::kHeartbeat;

  std::uint32_t sequence = 0;
  std::uint64_t timestamp = 0;  // opaque; echoed in the ACK
  std::array<std::uint8_t, 16> records_digest{};
  std::uint32_t interval_ms = 0;  // until the next heartbeat; the hub clamps it
  friend bool operator==(const Heartbeat&, const Heartbeat&) = default;
};
Result<Heartbeat, Drop> parse_heartbeat(ConstBytes body);
void encode(const Heartbeat& message, Writer& w);

struct HeartbeatAck {
  static constexpr FrameType kType = FrameType::kHeartbeatAck;

  Heartbeat state;  // echoed sequence and timestamp, with the hub's versions
  Endpoint observed;
  std::uint32_t ack_delay_us = 0;  // time the hub held the heartbeat
  friend bool operator==(const HeartbeatAck&, const HeartbeatAck&) = default;
};
Result<HeartbeatAck, Drop> parse_heartbeat_ack(ConstBytes body);
void encode(const HeartbeatAck& message, Writer& w);

// A node's rate limit at this relay, in bytes per second.
struct RelayRate {
  static constexpr FrameType kType = FrameType::kRelayRate;
  static constexpr std::uint64_t kRateMin = 1000;

  std::uint64_t max_rate = 0;      // without contention; both rates are 0 if unlimited
  std::uint64_t current_rate = 0;  // in [kRateMin, max_rate]
  bool is_limited() const { return current_rate > 0; }
  friend bool operator==(const RelayRate&, const RelayRate&) = default;
};
// The relay carries signaling but no traffic.
inline constexpr RelayRate kRelayOff{.max_rate = 1, .current_rate = 0};
// Errors: kTooShort, kBadField.
Result<RelayRate, Drop> parse_relay_rate(ConstBytes body);
void encode(const RelayRate& message, Writer& w);

// Asks a peer relay for a slot, in order to reach `peer`.
struct RelayBind {
  static constexpr FrameType kType = FrameType::kRelayBind;

  Id peer;
  friend bool operator==(const RelayBind&, const RelayBind&) = default;
};
Result<RelayBind, Drop> parse_relay_bind(ConstBytes body);
void encode(const RelayBind& message, Writer& w);

struct RelayBound {
  static constexpr FrameType kType = FrameType::kRelayBound;

  Id peer;
  std::uint32_t peer_index = 0;   // 0 if the peer has no slot
  std::uint32_t relay_index = 0;  // 1..2^24-1
  crypto::SipKey relay_key{};
  friend bool operator==(const RelayBound&, const RelayBound&) = default;
};
// Errors: kBadField (relay index 0).
Result<RelayBound, Drop> parse_relay_bound(ConstBytes body);
void encode(const RelayBound& message, Writer& w);

// Matches the frames that maintain a relay slot, which are not application traffic.
inline bool is_relay_control(FrameType type) {
  return type == FrameType::kRelayRate || type == FrameType::kRelayBind ||
         type == FrameType::kRelayBound;
}

}  // namespace ginnel::wire

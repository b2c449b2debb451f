// The frames with which real-time IP packets use a standby uplink too (protocol.md section 7.7).
// Parsed fields borrow from the frame.
//
//   STANDBY        0  attempt u32le    4  token u64le
//   STANDBY_ACK    0  attempt u32le    4  token u64le   12  is_registered u8
//   COPY_REQUEST   0  hub id 17       17  rate u32le
//   ORIGINAL       0  sequence u64le   8  IP packet
//   COPY           0  sequence u64le   8  index u8       9  count u8   10  part of the IP packet
#pragma once
#include "proto/wire/fragment.h"

namespace ginnel::wire {

// Asks a hub to relay copies to the source of this frame.
struct Standby {
  static constexpr FrameType kType = FrameType::kStandby;

  std::uint32_t attempt = 0;  // opaque to the hub
  std::uint64_t token = 0;    // of the last STANDBY_ACK, which proves the source address

  static void layout(auto& codec, auto& x) { codec(x.attempt, x.token); }
};

struct StandbyAck {
  static constexpr FrameType kType = FrameType::kStandbyAck;

  std::uint32_t attempt = 0;
  std::uint64_t token = 0;
  bool is_registered = false;  // the token of the STANDBY was valid

  static void layout(auto& codec, auto& x) { codec(x.attempt, x.token, x.is_registered); }
};

// Asks a peer to send copies to the standby that is registered with `hub`.
struct CopyRequest {
  static constexpr FrameType kType = FrameType::kCopyRequest;

  Id hub;
  std::uint32_t rate = 1;  // the limit, in bytes per second

  static void layout(auto& codec, auto& x) {
    codec(x.hub, x.rate);
    codec.require(x.rate > 0);
  }
};

// The bits of a sequence number above these are the lowest of the sender's epoch.
inline constexpr int kCopyCounterBits = 48;

// An IP packet on the session's route that is also sent in COPY frames.
struct Original {
  static constexpr FrameType kType = FrameType::kOriginal;
  static constexpr std::size_t kHeaderBytes = 8;

  std::uint64_t sequence = 0;
  ConstBytes packet;

  static void layout(auto& codec, auto& x) {
    codec(x.sequence);
    codec.rest(x.packet);
    codec.require(!x.packet.empty());
  }
};

struct Copy {
  static constexpr FrameType kType = FrameType::kCopy;
  static constexpr std::size_t kHeaderBytes = 10;

  std::uint64_t sequence = 0;
  std::uint8_t index = 0;
  std::uint8_t count = 1;
  ConstBytes part;

  static void layout(auto& codec, auto& x) {
    codec(x.sequence, x.index, x.count);
    codec.rest(x.part);
    codec.require(x.count <= kFragmentsMax && x.index < x.count && !x.part.empty());
  }
};

}  // namespace ginnel::wire

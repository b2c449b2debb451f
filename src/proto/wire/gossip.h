// GOSSIP carries memberlist traffic inside a session. It does not count as session activity, so it
// neither triggers path discovery nor keeps a path alive.
//
//     0  kind u8      1  body:
//
//     0 empty         none; marks a gossip-only session
//     1 datagram      a memberlist datagram
//     2 KCP           as in a KCP frame, for gossip's own KCP streams
//     3 KCP ACK       as in a KCP_WINDOW frame
//     4 forward       destination address 16, a memberlist datagram (to a hub)
//     5 forwarded     source address 16, a memberlist datagram
//
// Parsed fields borrow from the frame.
#pragma once

#include "base/address.h"
#include "proto/wire/frame.h"

namespace ginnel::wire {

struct Gossip {
  static constexpr FrameType kType = FrameType::kGossip;
  enum class Kind : std::uint8_t {
    kEmpty = 0,
    kDatagram = 1,
    kKcp = 2,
    kKcpWindow = 3,
    kForward = 4,
    kForwarded = 5,
  };

  Kind kind = Kind::kEmpty;
  Address address;  // kForward and kForwarded only
  ConstBytes data;

  bool has_address() const { return kind == Kind::kForward || kind == Kind::kForwarded; }

  static void layout(auto& codec, auto& x) {
    codec(x.kind);
    codec.require(x.kind <= Kind::kForwarded);
    if (x.has_address()) codec(x.address);
    if (x.kind != Kind::kEmpty) codec.rest(x.data);
  }
};
// Maximum bytes before `data`, including the frame header.
inline constexpr std::size_t kGossipOverheadBytes = kFrameHeaderBytes + 1 + 16;

}  // namespace ginnel::wire

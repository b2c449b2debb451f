// PING and PONG frames for `ginnel ping`. Parsed fields borrow from the frame.
//
//     0  id u64le    8  sequence u32le    12  timestamp u64le    20  padding, up to 1440 bytes
#pragma once

#include "proto/wire/frame.h"

namespace ginnel::wire {

inline constexpr std::size_t kPingPaddingBytesMax = 1440;
inline constexpr std::size_t kPingFixedBytes = 20;  // before the padding

struct Ping {
  static constexpr FrameType kType = FrameType::kPing;

  std::uint64_t id = 0;  // identifies a `ginnel ping` invocation
  std::uint32_t sequence = 0;
  std::uint64_t timestamp = 0;  // opaque to the responder
  ConstBytes padding;

  static void layout(auto& codec, auto& x) {
    codec(x.id, x.sequence, x.timestamp);
    codec.rest(x.padding);
    codec.require(x.padding.size() <= kPingPaddingBytesMax, Drop::kTooLong);
  }
};
// Echoes the entire PING.
struct Pong {
  static constexpr FrameType kType = FrameType::kPong;
  Ping ping;

  static void layout(auto& codec, auto& x) { codec(x.ping); }
};

}  // namespace ginnel::wire

// Frames for negotiating UDP or TCP.
#pragma once

#include <array>
#include <vector>

#include "base/address.h"
#include "proto/wire/frame.h"

namespace ginnel::tcp_fallback {

// A session's transport: UDP, TCP because UDP is unavailable, or TCP because it is faster.
enum class Mode : std::uint8_t { kUdp, kTcpFallback, kTcpPreferred };

// Sent by the leading node over the transport under test.
//
//   0  timestamp u64le   8  mode u8   9  unused 6   15  padding
struct Check {
  static constexpr auto kType = wire::FrameType::kCheck;
  static constexpr std::size_t kPaddingMax = 1100;
  static constexpr std::size_t kDataPadding = 448;  // nearly fills the smallest MTU

  std::uint64_t timestamp = 0;  // the highest timestamp determines the mode
  Mode mode = Mode::kUdp;
  std::size_t padding = 0;
  std::array<std::uint8_t, 6> unused{};

  static void layout(auto& codec, auto& x) {
    codec(x.timestamp, x.mode, x.unused);
    codec.padding(x.padding);
    codec.require(x.mode <= Mode::kTcpPreferred && x.padding <= kPaddingMax);
  }
};

// Sent over the same transport as the check.
//
//   0  timestamp u64le    8  unused u8    9  observed endpoint 18    27  padding
struct CheckAck {
  static constexpr auto kType = wire::FrameType::kCheckAck;

  std::uint64_t timestamp = 0;  // echoed; 0 if unsolicited
  Endpoint observed;            // source of a check received over TCP
  std::size_t padding = 0;      // same as the check; 0 if relayed
  std::uint8_t unused = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.timestamp, x.unused, x.observed);
    codec.padding(x.padding);
    codec.require(x.padding <= Check::kPaddingMax);
  }
};

// Requests a TCP simultaneous open. The body is a list of 18-byte endpoints.
struct DialMe {
  static constexpr auto kType = wire::FrameType::kDialMe;
  static constexpr std::size_t kEndpointsMax = 6;

  std::vector<Endpoint> endpoints;

  static void layout(auto& codec, auto& x) {
    codec(x.endpoints);
    codec.require(x.endpoints.size() <= kEndpointsMax, wire::Drop::kTooMany);
  }
};

}  // namespace ginnel::tcp_fallback

// Frames for negotiating UDP or TCP.
#pragma once

#include <vector>

#include "base/address.h"
#include "proto/wire/frame.h"

namespace ginnel::tcp_fallback {

// A session's transport: UDP, TCP because UDP is unavailable, or TCP because it is faster.
enum class Mode : std::uint8_t { kUdp, kTcpFallback, kTcpPreferred };

// Sent by the leading node over the transport under test.
//
//   0  timestamp u64le   8  mode u8   9  filler u32le   13  filler time u16le (ms)   15  padding
struct Check {
  static constexpr auto kType = wire::FrameType::kCheck;
  static constexpr std::size_t kPaddingMax = 1100;
  static constexpr std::size_t kDataPadding = 448;  // nearly fills the smallest MTU

  std::uint64_t timestamp = 0;  // the highest timestamp determines the mode
  Mode mode = Mode::kUdp;
  // Compatibility with 0.3: it requests filler. We send none, so it stays on UDP.
  std::uint32_t filler_bytes = 0;
  std::uint16_t filler_ms = 0;
  std::size_t padding = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.timestamp, x.mode, x.filler_bytes, x.filler_ms);
    codec.padding(x.padding);
    codec.require(x.mode <= Mode::kTcpPreferred && x.padding <= kPaddingMax);
  }
};

// Sent over the same transport as the check.
//
//   0  timestamp u64le    8  flags u8    9  observed endpoint 18    27  padding
struct CheckAck {
  static constexpr auto kType = wire::FrameType::kCheckAck;

  std::uint64_t timestamp = 0;  // echoed; 0 if unsolicited
  bool filler_done = false;     // Compatibility with 0.3: flag bit 0, ignored
  Endpoint observed;            // source of a check received over TCP
  std::size_t padding = 0;      // same as the check; 0 if relayed
  bool is_overloaded = false;   // Compatibility with 0.3: flag bit 1, ignored

  static void layout(auto& codec, auto& x) {
    codec(x.timestamp);
    codec.flags(x.filler_done, x.is_overloaded);
    codec(x.observed);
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

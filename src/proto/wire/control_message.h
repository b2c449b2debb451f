// Framing of control messages, which are sent reliably on the control streams (kcp_stream.h).
//
//    0         1                      5
//    +---------+----------------------+------
//    | type u8 | length u32le         | body
//    +---------+----------------------+------
#pragma once
#include "proto/wire/codec.h"
#include "proto/wire/framed_reader.h"

namespace ginnel::wire {

enum class ControlType : std::uint8_t {
  kDirectory = 0x01,
  kWatch = 0x02,
  kProfile = 0x03,
  kAnnounce = 0x04,
  kResyncRequest = 0x07,
  kRenew = 0x08,
  kMessageAck = 0x0a,
  kMessageNack = 0x0b,
  kCancel = 0x0f,
  kGoAway = 0x18,
  kKcpStreamReset = 0x19,
  kStreamReset = 0x1a,
  kResyncResponse = 0x1b,
  kMaster = 0x1c,
  kConfChangeRequest = 0x25,
  kExternalLeader = 0x26,
  kDenied = 0x36,
  kLockRequest = 0x21,
  kLockResponse = 0x22,
  kLinksRequest = 0x27,
  kLinks = 0x28,
  kHealth = 0x29,
  kSightingsRequest = 0x2a,
  kSightings = 0x2b,
  kRecords = 0x1e,
  kCredit = 0x3a,
  kRecall = 0x3b,
  kMessageFailed = 0x3c,
};

inline constexpr std::size_t kControlHeaderBytes = 5;
inline constexpr std::size_t kControlMessageBytesMax = std::size_t{256} << 10;

struct ControlHeader {
  static constexpr std::size_t kBytes = kControlHeaderBytes;

  ControlType type{};  // unknown types are counted and skipped
  std::uint32_t size = 0;

  // Errors: kTooLong, which is fatal to the session.
  static Result<ControlHeader, Drop> parse(ConstBytes bytes);
  std::size_t body_size() const { return size; }
};

using ControlReader = FramedReader<ControlHeader>;

}  // namespace ginnel::wire

// Inner frames: everything a session carries other than IP packets.
//
//    0         1                 3
//    +---------+-----------------+----------------------+---------+-----
//    | type u8 | length u16le    | body, `length` bytes | type u8 | ...
//    +---------+-----------------+----------------------+---------+-----
//
// Never allocates; bodies borrow from the packet.
#pragma once
#include <concepts>
#include <limits>
#include <optional>

#include "proto/wire/codec.h"

namespace ginnel::wire {

enum class FrameType : std::uint8_t {
  kPadding = 0x00,
  kHello = 0x01,
  kJoin = 0x02,
  kJoined = 0x03,
  kRejected = 0x04,
  kGoodbye = 0x05,
  kProof = 0x06,
  kLease = 0x07,
  kPing = 0x08,
  kPong = 0x09,
  kNumbered = 0x0a,
  kAck = 0x0b,
  kRepaired = 0x0c,
  kLossReport = 0x0d,
  kOriginal = 0x0e,
  kCopy = 0x0f,
  kRegister = 0x10,
  kRegistered = 0x11,
  kHeartbeat = 0x12,
  kHeartbeatAck = 0x13,
  kRelayRate = 0x14,
  kRelayBind = 0x15,
  kRelayBound = 0x16,
  kAddressCheck = 0x17,
  kAddressChallenge = 0x18,
  kSearchRequest = 0x19,
  kSearchGrant = 0x1a,
  kStandby = 0x1b,
  kStandbyAck = 0x1c,
  kCopyRequest = 0x1d,
  kCallMeMaybe = 0x20,
  kProbe = 0x21,
  kProbeResponse = 0x22,
  kCheck = 0x23,
  kCheckAck = 0x24,
  kDialMe = 0x25,
  kMeasure = 0x26,
  kMeasureAck = 0x27,
  kPortSearch = 0x28,
  kTrial = 0x29,
  kKcp = 0x30,
  kKcpWindow = 0x31,
  kDatagram = 0x32,
  kFragment = 0x34,
  kGossip = 0x36,
  kElection = 0x37,
};

inline constexpr std::size_t kFrameHeaderBytes = 3;
inline constexpr std::uint8_t kFrameTypeEnd = 0x40;  // higher values overlap IP headers

// Classification of a decrypted packet by its first byte.
enum class InnerKind : std::uint8_t { kKeepalive, kFrames, kIp, kUnknown };
InnerKind inner_kind(ConstBytes packet);

struct Frame {
  FrameType type = FrameType::kPadding;  // unknown types are counted and skipped
  ConstBytes body;
};

// Returns true if `packet` contains exactly one frame and it has this type.
bool is_single_frame(FrameType type, ConstBytes packet);

class FrameReader {
 public:
  explicit FrameReader(ConstBytes packet) : reader_(packet) {}
  // Returns nullopt at the end, at padding, or on a parse error (see drop()).
  std::optional<Frame> next();
  // The error that stopped parsing, if any: kTooShort or kBadType.
  std::optional<Drop> drop() const { return drop_; }

 private:
  Reader reader_;
  std::optional<Drop> drop_;
};

// An encodable message with a fixed frame type.
template <class T>
concept FrameBody = requires(const T& body, Writer& w) {
  { T::kType } -> std::convertible_to<FrameType>;
  encode(body, w);
};

// Writes the body only. Returns its size, or 0 if it does not fit.
template <class T>
std::size_t write(const T& body, Bytes out) {
  Writer w(out);
  encode(body, w);
  return w.ok() ? w.size() : 0;
}

// Writes the header and body. Returns the size, or 0 (leaving `out` unspecified) if they do not
// fit.
std::size_t write_frame(FrameType type, ConstBytes body, Bytes out);

template <FrameBody T>
std::size_t write_frame(const T& body, Bytes out) {
  if (out.size() < kFrameHeaderBytes) return 0;
  Writer w(out.subspan(kFrameHeaderBytes));
  encode(body, w);
  if (!w.ok() || w.size() > std::numeric_limits<std::uint16_t>::max()) return 0;
  Writer(out).u8(static_cast<std::uint8_t>(T::kType)).u16le(static_cast<std::uint16_t>(w.size()));
  return kFrameHeaderBytes + w.size();
}

}  // namespace ginnel::wire

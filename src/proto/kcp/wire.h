// KCP segment wire format. A datagram holds one or more segments.
//
//    0      4   5   6     8      12     16     20     24
//   +------+---+---+-----+------+------+------+------+---------+
//   | conv |cmd|frg| wnd |  ts  |  sn  | una  | len  | payload |   all little-endian
//   +------+---+---+-----+------+------+------+------+---------+
//
// Source: skywind3000/kcp ikcp.c, ikcp_encode_seg and ikcp_input, at fbd716b.
#pragma once
#include <cstdint>

#include <ginnel/result.h>

#include "base/reader.h"
#include "base/strong_int.h"
#include "base/writer.h"

namespace ginnel::kcp {

using Conv = StrongInt<struct ConvTag, std::uint32_t>;        // conversation ID
using Sn = SerialNumber<struct SnTag, std::uint32_t>;         // sequence number
using Timestamp = SerialNumber<struct TsTag, std::uint32_t>;  // milliseconds; wraps in 49.7 days

inline constexpr std::size_t kHeaderBytes = 24;

enum class Cmd : std::uint8_t {
  kPush = 81,  // data
  kAck = 82,   // acknowledges sn and echoes its ts
  kWask = 83,  // window probe
  kWins = 84,  // window update
};

// Reasons for dropping a segment. The first four also discard the rest of the datagram. Dropped
// data is not acknowledged.
enum class Drop : std::uint8_t {
  kTooShort,  // shorter than a header
  kConvMismatch,
  kUnknownCmd,
  kTruncated,    // len exceeds the datagram
  kAckOfUnsent,  // una or an ACK covers an unsent sn
  kOutOfWindow,  // sn is beyond the receive window
  kBufferFull,
  kTooManyFragments,  // the message exceeds the receive window
  kCount,
};

struct Segment {
  Conv conv;
  Cmd cmd = Cmd::kPush;
  std::uint8_t frg = 0;   // remaining fragments; 0 in stream mode
  std::uint16_t wnd = 0;  // the sender's free receive window, segments
  Timestamp ts;           // send time (PUSH) or its echo (ACK)
  Sn sn;                  // PUSH and ACK only
  Sn una;                 // every sn < una was received in order
  ConstBytes payload;     // borrowed from the datagram
};

// Parses the next segment. After an error, the state of `reader` is unspecified and the rest of the
// datagram must be discarded.
Result<Segment, Drop> parse_segment(Reader& reader);

// Writes the header for `len` bytes of payload, which the caller appends.
void write_header(Writer& writer, const Segment& segment, std::size_t len);

}  // namespace ginnel::kcp

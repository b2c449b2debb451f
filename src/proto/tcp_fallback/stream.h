// Datagram framing over TCP. Each direction carries a preface followed by TCP records:
//
//   preface   0  "\x89ginnel" 0x01    8  role u8    9  pool id 16
//   record    0  size u16le    2  segment u16le    4  `size` bytes
//
// A TCP record is a batch of `segment`-byte datagrams (the last may be shorter), so a hub can
// forward it with one system call.
#pragma once
#include <algorithm>
#include <array>
#include <optional>

#include "base/bytes.h"

namespace ginnel::tcp_fallback {

// Connections come in pairs. Small datagrams use the express connection while the main one is full.
enum class ConnectionRole : std::uint8_t { kMain, kExpress };
// Associates the two connections. The dialer chooses it at random; the acceptor sends zeros.
using PoolId = std::array<std::uint8_t, 16>;

struct Preface {
  static constexpr std::size_t kBytes = 25;
  // Distinguishes the preface from TLS and HTTP.
  static constexpr std::byte kFirstByte{0x89};

  ConnectionRole role = ConnectionRole::kMain;
  PoolId pool_id{};
};
std::optional<Preface> parse_preface(ConstBytes bytes);
ByteVector write_preface(const Preface& preface);

inline constexpr std::size_t kRecordHeaderBytes = 4;
inline constexpr std::size_t kRecordBytesMax = 0xffff;  // without the header
// TCP records with more or smaller datagrams close the connection, since they are cheap to send but
// costly to process.
inline constexpr std::size_t kRecordSegmentsMax = 64;
inline constexpr std::size_t kSegmentBytesMin = 20;  // a STUN header

struct Record {
  Bytes bytes;
  std::size_t segment_size = 0;

  bool is_valid() const {
    return std::min(bytes.size(), segment_size) >= kSegmentBytesMin &&
           bytes.size() <= kRecordSegmentsMax * segment_size;
  }
};
// Consumes the first TCP record of `stream`, or returns nullopt if it is incomplete.
std::optional<Record> take_record(Bytes& stream);
// `bytes` must not exceed kRecordBytesMax.
void write_record(ConstBytes bytes, std::size_t segment_size, ByteVector& out);

}  // namespace ginnel::tcp_fallback

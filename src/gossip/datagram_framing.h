// Length-prefixed framing of datagrams over TCP.
//
//   DatagramReader reader(true);               // for an accepted connection
//   reader.feed(bytes);
//   while (auto datagram = reader.next()) ...  // valid until the next call
//   if (reader.failed()) ...                   // framing error: close the connection
//
// Buffers at most one partial datagram plus the last input.
#pragma once
#include <optional>

#include "base/bytes.h"

namespace ginnel::gossip {

// Distinguishes these connections from memberlist streams, which start with a message type (0 to
// 13) or a label (244).
inline constexpr std::uint8_t kDatagramStreamByte = 0x67;

// The dialer's preamble. `port` is its listening port.
void write_datagram_hello(std::uint16_t port, ByteVector& out);
// `datagram` has 1 to kDatagramBytesMax bytes.
void write_framed(ConstBytes datagram, ByteVector& out);
inline constexpr std::size_t kFrameHeaderBytes = 2;

class DatagramReader {
 public:
  // Pass true for accepted connections, which start with a hello.
  explicit DatagramReader(bool hello) : expects_hello_(hello) {}

  // Call it only after next() has returned nullopt.
  void feed(ConstBytes bytes);
  // Returns nullopt if more input is needed or failed() is set.
  std::optional<Bytes> next();
  bool failed() const { return failed_; }
  // The peer's listening port, once the hello has arrived.
  std::optional<std::uint16_t> port() const { return port_; }

 private:
  bool read_hello();
  std::nullopt_t need_more();

  bool expects_hello_;
  bool failed_ = false;
  std::optional<std::uint16_t> port_;
  ByteVector buffer_;
  std::size_t offset_ = 0;  // bytes consumed
};

}  // namespace ginnel::gossip

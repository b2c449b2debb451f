// Sends and receives whole DNS messages on a non-blocking connection. Over TCP, each message has a
// length prefix (RFC 1035 section 4.2.2). Not thread-safe.
#pragma once
#include <utility>

#include "base/reader.h"
#include "base/writer.h"
#include "daemon/dns/dns_message.h"
#include "io/tcp.h"

namespace ginnel::dns {

class Framer {
 public:
  enum class Pending : std::uint8_t { kIncomplete, kClosed };

  explicit Framer(Transport transport) : is_tcp_(transport == Transport::kTcp) {}

  // The previous message must have been sent.
  void queue(ConstBytes message) {
    unsent_.resize(message.size() + (is_tcp_ ? kLengthBytes : 0));
    Writer w(unsent_);
    if (is_tcp_) w.u16be(static_cast<std::uint16_t>(message.size()));
    w.put(message);
  }
  bool is_sending() const { return !unsent_.empty(); }

  // Sends the queued message, then receives one. A message over `bytes_max` counts as kClosed.
  // `socket` has the read() and write() of io::TcpStream.
  Result<ByteVector, Pending> poll(auto& socket, std::size_t bytes_max) {
    while (is_sending()) {
      const auto sent = socket.write(unsent_);
      if (const auto pending = as_pending(sent.status)) return Fail(*pending);
      unsent_ = to_vector(ConstBytes(unsent_).subspan(sent.size));
    }
    if (!is_tcp_) {
      if (const auto pending = read(socket, bytes_max)) return Fail(*pending);
      return std::exchange(received_, {});
    }
    for (;;) {
      const std::size_t length = received_.size() < kLengthBytes ? 0 : Reader(received_).u16be();
      if (length > bytes_max) return Fail(Pending::kClosed);
      if (received_.size() == kLengthBytes + length) break;
      if (const auto pending = read(socket, kLengthBytes + length)) return Fail(*pending);
    }
    return to_vector(ConstBytes(std::exchange(received_, {})).subspan(kLengthBytes));
  }

 private:
  static constexpr std::size_t kLengthBytes = 2;

  static std::optional<Pending> as_pending(io::TcpStream::Status status) {
    if (status == io::TcpStream::Status::kOk) return std::nullopt;
    return status == io::TcpStream::Status::kWouldBlock ? Pending::kIncomplete : Pending::kClosed;
  }

  // Reads once, extending received_ to at most `size` bytes.
  std::optional<Pending> read(auto& socket, std::size_t size) {
    ByteVector bytes(size - received_.size());
    const auto got = socket.read(bytes);
    received_.insert(received_.end(), bytes.data(), bytes.data() + got.size);
    return as_pending(got.status);
  }

  bool is_tcp_;
  ByteVector unsent_;
  ByteVector received_;
};

}  // namespace ginnel::dns

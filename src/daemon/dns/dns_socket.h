// A connected, non-blocking socket that carries whole DNS messages. Over TCP, each message has a
// length prefix (RFC 1035 section 4.2.2). Not thread-safe.
#pragma once
#include "daemon/dns/dns_message.h"
#include "io/event_loop.h"
#include "io/tcp.h"

namespace ginnel::daemon {

class DnsSocket {
 public:
  enum class Pending : std::uint8_t { kIncomplete, kClosed };

  // Errors surface in poll().
  static DnsSocket connect(const Endpoint& server, dns::Transport transport);
  DnsSocket(io::TcpStream socket, dns::Transport transport)
      : socket_(std::move(socket)), transport_(transport) {}

  // The previous message must have been sent.
  void queue(ConstBytes message);
  // Sends the queued message, then receives one. A message over `bytes_max` counts as kClosed.
  Result<ByteVector, Pending> poll(std::size_t bytes_max);

  int fd() const { return socket_.fd(); }
  // What poll() is waiting for.
  io::Interest interest() const { return {.read = unsent_.empty(), .write = !unsent_.empty()}; }

 private:
  std::optional<Pending> read(std::size_t size);

  io::TcpStream socket_;  // its read() and write() also work for connected UDP sockets
  dns::Transport transport_;
  ByteVector unsent_;
  ByteVector received_;
};

}  // namespace ginnel::daemon

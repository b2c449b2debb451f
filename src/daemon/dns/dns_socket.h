// A connected, non-blocking socket that carries whole DNS messages. Not thread-safe.
#pragma once
#include "daemon/dns/dns_framer.h"
#include "io/event_loop.h"
#include "io/tcp.h"

namespace ginnel::daemon {

class DnsSocket {
 public:
  using Pending = dns::Framer::Pending;

  // Errors surface in poll().
  static DnsSocket connect(const Endpoint& server, dns::Transport transport);
  DnsSocket(io::TcpStream socket, dns::Transport transport)
      : socket_(std::move(socket)), framer_(transport) {}

  // See dns::Framer.
  void queue(ConstBytes message) { framer_.queue(message); }
  Result<ByteVector, Pending> poll(std::size_t bytes_max) {
    return framer_.poll(socket_, bytes_max);
  }

  int fd() const { return socket_.fd(); }
  // What poll() is waiting for.
  io::Interest interest() const {
    return {.read = !framer_.is_sending(), .write = framer_.is_sending()};
  }

 private:
  io::TcpStream socket_;  // its read() and write() also work for connected UDP sockets
  dns::Framer framer_;
};

}  // namespace ginnel::daemon

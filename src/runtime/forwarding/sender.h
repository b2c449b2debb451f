// Sends on behalf of one dataplane thread. Blocks while the socket is full and reports failures to
// the control thread.
//
// Not thread-safe. Allocates only in the constructor and for TCP.
#pragma once
#include <atomic>

#include "io/punched_sockets.h"
#include "io/udp_socket.h"
#include "runtime/forwarding/control_queue.h"

namespace ginnel::tcp_transport {
class TcpConnectionPool;
}

namespace ginnel::forwarding {

class Sender {
 public:
  // The batch is dropped if the socket stays full for this long.
  static constexpr int kSendTimeoutMs = 200;

  // `tcp` and `punched` may be null.
  Sender(io::UdpSocket& socket, tcp_transport::TcpConnectionPool* tcp,
         const io::PunchedSockets* punched, std::size_t messages, ControlQueue::Producer& control)
      : socket_(socket), tcp_(tcp), punched_(punched), batch_(messages), control_(control) {
    tcp_messages_.reserve(messages);
  }

  // The bytes must remain valid until flush().
  void add(const dataplane::SealedMessage& sealed) {
    const io::Outgoing message{.to = sealed.to,
                               .source = sealed.source,
                               .bytes = sealed.bytes,
                               .segment_size = sealed.segments > 1 ? sealed.segment_size : 0};
    if (sealed.path == kTcp) return tcp_messages_.push_back(message);
    auto socket = punched_ ? punched_->find(message.to) : nullptr;
    if (batch_.full() || socket != batch_socket_) flush();
    batch_socket_ = std::move(socket);
    batch_.add(message);
  }
  void flush();
  std::uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  void report(const io::SendFailure& failure);
  bool wait_writable() const;
  io::UdpSocket& current_socket() const { return batch_socket_ ? *batch_socket_ : socket_; }

  io::UdpSocket& socket_;
  tcp_transport::TcpConnectionPool* tcp_;
  const io::PunchedSockets* punched_;
  std::shared_ptr<io::UdpSocket> batch_socket_;  // null for the main socket
  io::SendBatch batch_;
  std::vector<io::Outgoing> tcp_messages_;
  ControlQueue::Producer& control_;
  std::atomic<std::uint64_t> dropped_{0};  // messages
};

}  // namespace ginnel::forwarding

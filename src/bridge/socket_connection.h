// A Connection on one of the kernel's TCP or Unix sockets. Event loop thread only.
#pragma once
#include <cerrno>

#include "bridge/connection.h"
#include "io/event_loop.h"

namespace ginnel::bridge {

/// Keeps the kernel from buffering megabytes for a paused connection.
void limit_buffers(io::TcpStream& socket);

class SocketConnection final : public Connection {
 public:
  /// The connection fails with ETIMEDOUT if the other host has been silent for this long.
  static constexpr Nanoseconds kDeadPeerTimeout = 2min;

  /// Takes the result of one of io::TcpStream's dial functions, which may have set errno.
  static DialResult dial(io::EventLoop& loop, std::optional<io::TcpStream> dialed);
  /// Adopts a connected, non-blocking socket.
  SocketConnection(io::EventLoop& loop, io::TcpStream socket,
                   Nanoseconds dead_peer_timeout = kDeadPeerTimeout);
  ~SocketConnection() override;

  IoResult read(Bytes out) override;
  IoResult write(ConstBytes bytes) override;
  void shutdown_write() override;
  void reset_on_close() override { socket_.reset_on_close(); }
  void limit_unsent(std::size_t bytes) override { socket_.limit_unsent(bytes); }
  bool is_connecting() const override { return is_connecting_; }
  int error() const override { return error_; }
  bool has_input() const override { return io::wait_readable(socket_.fd(), 0ns); }
  /// EPIPE means that the other end had finished sending before it closed.
  bool has_complete_input() const override { return error_ == EPIPE; }
  std::size_t unacknowledged() const override { return socket_.unacknowledged(); }

 private:
  void wait_for(io::Interest interest);
  void handle_ready(io::Ready ready);
  void check_liveness();

  io::EventLoop& loop_;
  io::TcpStream socket_;
  const Nanoseconds dead_peer_timeout_;
  const io::Alarm liveness_check_ = loop_.add_alarm([this] { check_liveness(); });
  io::Interest interest_;
  bool is_watched_ = false;
  bool is_connecting_ = false;
  bool is_write_shut_down_ = false;
  int error_ = 0;
};

}  // namespace ginnel::bridge

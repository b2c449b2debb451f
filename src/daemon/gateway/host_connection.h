// A Connection on one of the kernel's stream sockets. Event loop thread only.
#pragma once
#include "daemon/gateway/connection.h"
#include "io/event_loop.h"

namespace ginnel::gateway {

class HostConnection final : public Connection {
 public:
  /// If `device` is not empty, the connection can use only that network interface.
  static DialResult dial(io::EventLoop& loop, const Endpoint& to, const std::string& device = "");
  /// Adopts a connected, non-blocking socket.
  HostConnection(io::EventLoop& loop, io::TcpStream socket);
  ~HostConnection() override { loop_.unwatch(socket_.fd()); }

  IoResult read(Bytes out) override;
  IoResult write(ConstBytes bytes) override;
  void shutdown_write() override;
  bool is_connecting() const override { return is_connecting_; }
  int error() const override { return error_; }
  bool has_unacknowledged() const override { return socket_.unacknowledged() > 0; }

 private:
  void wait_for(io::Interest interest);
  void handle_ready(io::Ready ready);

  io::EventLoop& loop_;
  io::TcpStream socket_;
  io::Interest interest_;
  bool is_connecting_ = false;
  int error_ = 0;
};

}  // namespace ginnel::gateway

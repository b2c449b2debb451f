// A Connection of the userspace stack. It must not outlive the TcpStack that created it.
#pragma once
#include "daemon/tcp_switch/connection.h"

struct pbuf;
struct tcp_pcb;

namespace ginnel::tcp_switch {

class StackConnection final : public Connection {
 public:
  /// Takes ownership of `pcb`, and stores this object's address as its callback argument.
  explicit StackConnection(tcp_pcb* pcb);
  ~StackConnection() override;

  IoResult read(Bytes out) override;
  IoResult write(ConstBytes bytes) override;
  void shutdown_write() override;
  bool is_connecting() const override { return is_connecting_; }
  int error() const override { return error_; }
  std::size_t unacknowledged() const override;

  void handle_connected();
  /// Ends a connection attempt with the errno value `reason`.
  void abandon(int reason);

 private:
  void handle_data(pbuf* data);
  void handle_failure(int reason);
  void release_if_closed();
  tcp_pcb* release();

  tcp_pcb* pcb_;         // null after a failure, or once both directions have ended
  ByteVector received_;  // bounded by the receive window, which only read() reopens
  bool is_connecting_;
  bool fin_received_ = false;
  bool fin_queued_ = false;
  int error_ = 0;
};

}  // namespace ginnel::tcp_switch

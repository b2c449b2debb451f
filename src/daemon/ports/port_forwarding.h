// Runs `forward` for the entries of ports.forward in ginnel.toml. Like that command, it is
// a client of the control socket. Client calls block, so it has its own thread.
//
// Close the control socket before destroying this object on the control thread, or a call in
// progress would wait for that thread.
#pragma once
#include <filesystem>
#include <sstream>
#include <thread>

#include "apps/port_forward/options.h"
#include "config/config.h"

namespace ginnel::daemon {

class PortForwarding {
 public:
  using Forwards = std::map<config::PortForward, std::shared_ptr<io::TcpListener>>;

  PortForwarding(std::unique_ptr<io::EventLoop> loop, std::filesystem::path socket);
  ~PortForwarding();

  // Applies to new connections. Thread-safe.
  void configure(Forwards forwards);

 private:
  // Turns each flushed message into a log entry.
  class LogBuffer : public std::stringbuf {
    int sync() override;
  };

  void apply();

  const std::filesystem::path socket_;
  std::unique_ptr<io::EventLoop> loop_;
  io::Alarm retry_ = loop_->add_alarm([this] { apply(); });
  LogBuffer log_buffer_;
  std::ostream log_{&log_buffer_};
  std::optional<Node> node_;
  api::Client* client_ = nullptr;  // that of node_
  Forwards forwards_;
  // Also retains the entries that a reload has removed, because they own open connections.
  std::map<config::PortForward, api::PortForwarder> forwarders_;
  std::thread thread_;
};

}  // namespace ginnel::daemon

// Runs `serve` and `forward` for the entries of [ports] in ginnel.toml. Like those commands, it is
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
  struct Settings {
    std::map<std::uint16_t, Endpoint> served{};
    std::map<config::PortForward, std::shared_ptr<io::TcpListener>> forwards{};
  };

  PortForwarding(std::unique_ptr<io::EventLoop> loop, std::filesystem::path socket);
  ~PortForwarding();

  // Applies to new connections. Thread-safe.
  void configure(Settings settings);

 private:
  // Turns each flushed message into a log entry.
  class LogBuffer : public std::stringbuf {
    int sync() override;
  };
  using ServedPort = std::pair<const std::uint16_t, Endpoint>;

  void apply();
  void serve(const ServedPort& port);

  const std::filesystem::path socket_;
  std::unique_ptr<io::EventLoop> loop_;
  io::Alarm retry_ = loop_->add_alarm([this] { apply(); });
  LogBuffer log_buffer_;
  std::ostream log_{&log_buffer_};
  std::optional<Node> node_;
  api::Client* client_ = nullptr;  // that of node_
  Settings settings_;
  // These two also retain entries that a reload has removed, because they own open connections.
  std::map<ServedPort, api::PortService> services_;
  std::map<config::PortForward, api::PortForwarder> forwarders_;
  std::map<ServedPort, Subscription> subscriptions_;
  std::thread thread_;
};

}  // namespace ginnel::daemon

// Accepts local connections and dials a peer's port for each: `ginnel forward` and Node::forward().
// Event loop thread only.
#pragma once
#include <map>

#include "api/sockets/dial.h"

namespace ginnel::api {

class PortForwarder {
 public:
  struct Options {
    PeerPort to;
    std::function<Nanoseconds()> timeout;  // for each dial
    std::function<void(const Error&)> on_failed;
    std::function<void(const std::string& reason)> on_saturated;  // rate-limited
  };

  // `loop` and `client` must outlive the forwarder.
  PortForwarder(io::EventLoop& loop, Client& client, Options options)
      : loop_(loop), client_(client), options_(std::move(options)) {}
  ~PortForwarder();
  PortForwarder(const PortForwarder&) = delete;

  void listen(std::shared_ptr<io::TcpListener> listener);
  // Releases the listener. Open connections continue.
  void stop_listening();
  bool has_backlog() const { return listener_ && io::wait_readable(listener_->fd(), 0ns); }
  bool is_empty() const { return pending_.empty() && bridges_.empty() && !has_backlog(); }
  // See StreamBridge::is_flushed().
  bool is_flushed() const;

 private:
  struct PendingConnection {
    std::unique_ptr<bridge::Connection> client;
    std::optional<Dial> dial;
  };

  void accept();
  void pause_accepting();
  void set_accepting(bool is_accepting);
  void report_saturated(const std::string& reason);
  void read_early_data(PendingConnection& pending);
  void handle_dialed(std::uint64_t id, Dial::Outcome stream);

  io::EventLoop& loop_;
  Client& client_;
  const Options options_;
  std::shared_ptr<io::TcpListener> listener_;
  const io::Alarm accept_alarm_ = loop_.add_alarm([this] { set_accepting(true); });
  Instant log_limit_state_{};
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, PendingConnection> pending_;
  std::map<std::uint64_t, StreamBridge> bridges_;
};

}  // namespace ginnel::api

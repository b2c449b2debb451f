// `ginnel forward`: accepts local TCP connections and tunnels each over a stream to `ginnel serve`
// on a peer.
#pragma once
#include <ginnel/node.h>

#include <map>
#include <memory>
#include <ostream>
#include <string>

#include "apps/port_forward/bridge.h"
#include "apps/port_forward/task_queue.h"
#include "io/event_loop.h"
#include "io/tcp.h"

namespace ginnel::apps {

class Forwarder {
 public:
  // Further connections wait in the listen backlog.
  static constexpr std::size_t kConnectionsMax = 256;
  // Concurrent stream opens. Stays below the node's limit of 64 calls per client.
  static constexpr std::size_t kPendingMax = 48;
  struct Options {
    std::string peer;
    std::uint16_t port = 0;
  };

  // All arguments must outlive the Forwarder.
  Forwarder(Node& node, io::EventLoop& loop, TaskQueue& tasks, std::ostream& err, Options options)
      : node_(node), loop_(loop), tasks_(tasks), err_(err), options_(std::move(options)) {}

  void listen(io::TcpListener& listener);
  // Releases the listener. Open connections continue.
  void stop_listening();

 private:
  // A client waiting for its stream to open or for the ConnectStatus.
  struct PendingConnection {
    std::optional<io::TcpStream> client;
    std::optional<Stream> stream;
    Instant deadline;
    io::Alarm alarm;  // deadline or retry
  };

  void accept(io::TcpListener& listener);
  void stop_accepting();
  void resume_accepting();
  void log_saturated(const std::string& reason);
  Nanoseconds open_timeout() const;
  void open(std::uint64_t id);
  void on_opened(std::uint64_t id, Result<Stream, Error> stream);
  void read_status(std::uint64_t id);
  void connect(std::uint64_t id);
  void reject(std::uint64_t id, const Error& error);
  void report(const Error& error);
  PendingConnection take(std::uint64_t id);

  Node& node_;
  io::EventLoop& loop_;
  TaskQueue& tasks_;
  std::ostream& err_;
  const Options options_;
  io::TcpListener* listener_ = nullptr;  // set by listen()
  bool accepting_ = false;
  io::Alarm accept_alarm_ = loop_.add_alarm([this] { resume_accepting(); });
  Instant log_limit_state_{};
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, PendingConnection> pending_;
  std::map<std::uint64_t, std::shared_ptr<Bridge>> bridges_;
};

}  // namespace ginnel::apps

// Connects each incoming stream to a local server: `ginnel serve` and Node::listen(). Event loop
// thread only.
#pragma once
#include <deque>
#include <map>

#include "api/sockets/stream_bridge.h"
#include "base/per_peer_quota.h"
#include "proto/wire/port_stream.h"

namespace ginnel::api {

class PortService {
 public:
  // Shorter than the timeouts of those who dial.
  static constexpr Nanoseconds kConnectTimeout = 1500ms;
  struct Options {
    // Starts connecting, or sets errno. EAGAIN is retried. No other connection ever gets `id`.
    std::function<std::optional<io::TcpStream>(std::uint64_t id)> connect;
    std::string target;                         // names the server in `reason`
    std::function<bool(const Id&)> is_allowed;  // null allows all peers
    std::function<void(const Id&, const std::string& reason)> on_rejected;  // rate-limited
    std::size_t identities_kept = 0;                                        // of ended connections
    std::function<void()> on_empty{};  // the last connection has ended; may be null
  };

  // `loop` must outlive the service.
  PortService(io::EventLoop& loop, Options options) : loop_(loop), options_(std::move(options)) {}
  ~PortService();
  PortService(const PortService&) = delete;

  void accept(Stream stream);
  // Returns nullopt unless the connection is open, or has recently ended with complete data.
  std::optional<PeerIdentity> identity(std::uint64_t id) const;
  // The caller's overlay address, or an empty string. For use in Options::connect.
  std::string address(std::uint64_t id) const { return pending_.at(id).stream->address(); }
  bool is_empty() const { return pending_.empty() && bridges_.empty(); }
  // See StreamBridge::is_flushed().
  bool is_flushed() const;

 private:
  struct PendingConnection {
    std::unique_ptr<StreamConnection> stream;
    std::unique_ptr<bridge::Connection> server;
    Instant deadline;
    io::Alarm alarm;
  };

  int connect(std::uint64_t id, PendingConnection& pending);
  void advance(std::uint64_t id);
  void remove_bridge(std::uint64_t id);
  void reject(std::unique_ptr<StreamConnection> stream, wire::PortStatus status,
              const std::string& reason);

  io::EventLoop& loop_;
  const Options options_;
  std::uint64_t next_id_ = 1;
  Instant log_limit_state_{};
  PerPeerQuota<Id> quota_{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};  // only counts
  std::map<std::uint64_t, PendingConnection> pending_;
  std::map<std::uint64_t, StreamBridge> bridges_;
  std::deque<std::pair<std::uint64_t, PeerIdentity>> ended_;  // oldest first
};

}  // namespace ginnel::api

// A node's open TCP connections behind a datagram interface. Each endpoint has a group: a main
// connection and, optionally, an express one for small packets.
//
// send() is thread-safe, receive() is for one thread, and the other methods are for TcpTransport's
// thread. Nothing blocks: excess data is queued and dropped when stale, so a stalled receiver
// affects no others.
#pragma once
#include <atomic>
#include <map>
#include <mutex>
#include <set>

#include "io/poller.h"
#include "io/udp_batch.h"
#include "io/wakeup.h"
#include "runtime/tcp_transport/connection.h"

namespace ginnel::tcp_transport {

class TcpConnectionPool {
 public:
  // Per-connection queue limit, reduced while the total exceeds kQueuedMax.
  static constexpr std::size_t kQueueBytes = 4 << 20;
  static constexpr std::size_t kPressureQueueBytes = 128 << 10;
  static constexpr std::size_t kQueuedMax = 32 << 20;

  // Datagrams accepted per second from an endpoint until mark_authenticated() is called.
  static constexpr std::size_t kUnauthenticatedDatagramsMax = 100;

  enum class Event : std::uint8_t {
    kBusy,    // enough traffic to warrant an express connection
    kBroken,  // call remove()
  };

  // Errors: kInternal (out of file descriptors).
  static Result<std::unique_ptr<TcpConnectionPool>, Error> make();

  // Messages to an endpoint without a connection are dropped.
  void send(Instant now, std::span<const io::Outgoing> messages);
  int fd() const { return poller_->fd(); }
  // Call when fd() is readable. Also resumes blocked writes. The result is valid until the next
  // call.
  std::span<const io::Received> receive(Instant now);

  // The main connection must be added first.
  void add(const Endpoint& to, tcp_fallback::ConnectionRole index, MaybeTlsStream stream);
  void mark_authenticated(const Endpoint& to);
  void remove(const Endpoint& to);
  int event_fd() const { return wakeup_.fd(); }
  std::set<std::pair<Endpoint, Event>> take_events();
  // Datagrams dropped by send queues or by the limit for unauthenticated endpoints. Thread-safe.
  std::uint64_t drops() const { return drops_; }
  // Adds a connection that was rejected or evicted before it could carry anything.
  void count_drop() { ++drops_; }

 private:
  // Connections serviced per receive().
  static constexpr std::size_t kReadyMax = 8;

  struct PooledConnection {
    Connection connection;
    bool awaits_writable = false;
    std::size_t accounted_bytes = 0;  // included in queued_
  };
  using Slot = std::optional<PooledConnection>;
  struct Group {
    Endpoint to;
    std::uint64_t number = 0;
    std::mutex mutex;                 // guards the members below
    std::array<Slot, 2> connections;  // main, express
    Instant congested_until;          // the main connection was recently full
    std::size_t bulk_bytes = 0;
    bool is_authenticated = false;
    Instant rate_window_end;
    std::size_t datagrams = 0;  // in the current rate window

    std::uint64_t tag(std::size_t index) const { return 2 * number + index; }
  };

  TcpConnectionPool(std::unique_ptr<io::Poller> poller, io::Wakeup wakeup)
      : poller_(std::move(poller)), wakeup_(std::move(wakeup)) {}
  std::shared_ptr<Group> find(const Endpoint& to);
  std::shared_ptr<Group> find(std::uint64_t number);
  // These require the group's mutex.
  void push(Instant now, Group& group, const io::Outgoing& message);
  void read(Instant now, Group& group, Connection& connection, Bytes buffer);
  void update_state(Instant now, Group& group, std::size_t index);
  void close(Group& group, std::size_t index);
  void count_bulk_bytes(Group& group, std::size_t bytes);
  void emit(const Group& group, Event event);

  std::unique_ptr<io::Poller> poller_;
  io::Wakeup wakeup_;
  std::atomic<std::size_t> queued_{0};  // total bytes
  std::atomic<std::uint64_t> drops_{0};
  std::atomic<bool> is_empty_{true};
  std::unique_ptr<std::byte[]> memory_;  // this and received_: receiving thread only
  std::vector<io::Received> received_;

  std::mutex mutex_;  // guards the members below; acquire after any group mutex
  std::map<Endpoint, std::shared_ptr<Group>> by_endpoint_;
  std::map<std::uint64_t, std::shared_ptr<Group>> by_number_;
  std::uint64_t last_number_ = 0;
  std::set<std::pair<Endpoint, Event>> events_;
};

}  // namespace ginnel::tcp_transport

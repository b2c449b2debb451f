// Carries connections and control messages between the daemon and the stack's process, over one
// SOCK_SEQPACKET socket. Both ends use this class. It never blocks, and does not trust the other
// end. Not thread-safe.
#pragma once
#include "daemon/tcp_switch/connection_limit.h"
#include "daemon/tcp_switch/packet_filter.h"
#include "daemon/tcp_switch/stream_pipe.h"

namespace ginnel::tcp_switch {

/// Precedes the payload. It is sent as it is in memory, because both ends run the same executable.
struct LinkMessage {
  enum class Type : std::uint32_t {
    // About connection `id`:
    kConnected,
    kData,
    kWindowUpdate,  ///< `value` more bytes have been read.
    kFin,
    kReset,  ///< With the errno value `value`.
    // To the stack:
    kAddresses,   ///< The payload lists this node's addresses.
    kPorts,       ///< The payload lists the served ports.
    kLimit,       ///< The connection_limit() is `value`.
    kQuarantine,  ///< Ignore `address` for `value` nanoseconds.
    kDial,        ///< Open `flow` from `address`, as the even `id`.
    kAccept,      ///< Accept `flow` at `address`, whose SYN is the payload.
    kFlowLost,    ///< A previous process had `flow` at `address`.
    // From the stack:
    kAccepted,   ///< A peer has opened `flow` to `address`, which has the odd `id`.
    kFlowEnded,  ///< The last packet of `flow` at `address` has been sent.
    kDropped,    ///< The counter of Drop `id` has grown by `value`.
    kStarted,    ///< The sandbox is in place.
    kCrashed,    ///< While handling a packet of the peer at `address`.
  };

  Type type{};
  Flow flow{};
  Address address{};
  std::uint64_t id = 0;
  std::uint64_t value = 0;
};
// Padding would disclose the daemon's memory.
static_assert(std::has_unique_object_representations_v<LinkMessage>);

class LinkConnection;

class StackLink {
 public:
  /// Unread bytes per connection and direction. Also the largest payload.
  static constexpr std::size_t kWindowBytes = 128 << 10;
  /// Gets the messages that are not about a connection. Returns false to fail the link.
  using Handler = std::function<bool(const LinkMessage&, ConstBytes payload)>;

  /// `socket` must be non-blocking. Until this call, messages are queued.
  void attach(io::Fd socket);
  /// The link fails if more messages wait for the socket than these connections can have sent.
  void set_limit(std::size_t connections) { limit_ = connections; }
  /// Returns to the initial state. All connections fail with ECONNABORTED.
  void reset();
  /// Returns null if `id` is in use. The connection must not outlive the link.
  std::unique_ptr<LinkConnection> open(std::uint64_t id);

  void send(const LinkMessage& message, ConstBytes payload = {});
  /// Call when fd() is readable, or is writable while has_backlog().
  void handle_ready(const Handler& handler);

  int fd() const { return socket_.get(); }
  bool has_backlog() const { return !backlog_.empty(); }
  /// Whether the other end has closed the socket or violated the protocol.
  bool has_failed() const { return has_failed_; }

 private:
  friend LinkConnection;

  bool try_send(ConstBytes head, ConstBytes tail);
  void send_backlog();
  bool dispatch(ConstBytes bytes, const Handler& handler);

  io::Fd socket_;
  std::size_t limit_ = kConnectionLimitMin;
  std::map<std::uint64_t, LinkConnection*> connections_;  // those that have not failed
  std::deque<ByteVector> backlog_;
  std::size_t backlog_bytes_ = 0;
  ByteVector buffer_;
  bool has_failed_ = false;
};

class LinkConnection final : public Connection {
 public:
  LinkConnection(StackLink& link, std::uint64_t id) : link_(link), id_(id) {}
  ~LinkConnection() override;

  /// The stack's end reports the outcome of connecting with one of these.
  void confirm();
  void abort(int reason);

  IoResult read(Bytes out) override;
  IoResult write(ConstBytes bytes) override;
  void shutdown_write() override;
  bool is_connecting() const override { return is_connecting_; }
  int error() const override { return error_; }
  /// A reset cannot overtake data on the link.
  std::size_t unacknowledged() const override { return 0; }

 private:
  friend StackLink;

  bool handle_message(const LinkMessage& message, ConstBytes payload);
  void send(LinkMessage::Type type, std::uint64_t value = 0, ConstBytes payload = {});
  void fail(int reason);

  StackLink& link_;
  const std::uint64_t id_;
  StreamPipe::Queue received_;
  std::size_t send_window_ = StackLink::kWindowBytes;
  std::size_t unreported_bytes_ = 0;  // read since the last window update
  bool is_connecting_ = true;
  bool has_sent_fin_ = false;
  int error_ = 0;
};

}  // namespace ginnel::tcp_switch

// Carries a member's datagrams over TCP, with one or two connections per peer, dialed on demand.
//
// Delivery remains unreliable: datagrams are dropped if the send buffer is full, and broken or idle
// connections are closed silently.
//
// Each connection is bound to the endpoint that we dialed, or to the listening port in the peer's
// hello, so that replies reuse it even through a NAT. If that endpoint is already bound, the
// connection's actual source address is used instead. This prevents hijacking, and separates
// members behind the same NAT.
#pragma once
#include <map>
#include <memory>

#include "base/timers.h"
#include "gossip/datagram_framing.h"
#include "gossip/datagram_transport.h"
#include "gossip/stream_table.h"
#include "io/event_loop.h"

namespace ginnel::gossip {

class TcpDatagrams final : public DatagramTransport {
 public:
  // Applies separately to dialed and accepted connections. The least recently used one is evicted.
  static constexpr std::size_t kConnectionsMax = 256;
  // Send buffer per connection (64 MiB in total). Excess datagrams are dropped.
  static constexpr std::size_t kPendingBytesMax = 128 << 10;
  // For connecting, or for receiving the hello.
  static constexpr Nanoseconds kConnectTimeout = 10s;
  // The accepting side waits longer, so that the dialer closes first and no datagram is lost in the
  // race.
  static constexpr Nanoseconds kIdleTimeout = 60s;
  static constexpr Nanoseconds kAcceptedIdleTimeout = 90s;

  // `port` is our listening port.
  TcpDatagrams(io::EventLoop& loop, std::uint16_t port, Handlers handlers);
  ~TcpDatagrams() override;
  TcpDatagrams(const TcpDatagrams&) = delete;
  TcpDatagrams& operator=(const TcpDatagrams&) = delete;

  std::span<std::byte> slot() override { return out_; }
  void commit(const Transmit& transmit) override;
  void flush() override {}  // nothing to do: connections send when they are writable
  void accepted(io::TcpStream stream) override;
  std::size_t connection_count() const override { return connections_.size(); }

 private:
  using ConnectionId = swim::StreamId;
  struct Connection {
    bool dialed;
    Endpoint remote;               // of the socket
    std::optional<Endpoint> peer;  // the endpoint whose datagrams use this connection
    DatagramReader reader{!dialed};
    bool has_begun = false;  // the hello is queued, or the first byte received was checked
    bool open = false;       // the hello was sent or received
  };
  Connection* find(ConnectionId id);
  std::optional<ConnectionId> find_or_dial(const Endpoint& to);
  std::optional<ConnectionId> add(io::TcpStream stream, bool dialed);
  bool enqueue(ConnectionId id, ConstBytes datagram);
  void handle_data(ConnectionId id, ConstBytes bytes);
  void bind_peer(ConnectionId id, Connection& connection, const Endpoint& peer);
  void bind_inbound_peer(ConnectionId id, Connection& connection);
  void touch(ConnectionId id, const Connection& connection);
  void close(ConnectionId id);
  DeadlineQueue<ConnectionId>& deadlines_of(bool dialed) { return dialed ? dialed_ : accepted_; }
  void set_alarm();
  void expire();

  io::EventLoop& loop_;
  std::uint16_t port_;
  Handlers handlers_;
  StreamTable sockets_;
  std::map<ConnectionId, Connection> connections_;
  std::map<Endpoint, ConnectionId> by_peer_;
  DeadlineQueue<ConnectionId> dialed_;  // least recently used first
  DeadlineQueue<ConnectionId> accepted_;
  std::uint32_t last_id_ = 0;
  io::Alarm alarm_;
  ByteVector out_;
};

}  // namespace ginnel::gossip

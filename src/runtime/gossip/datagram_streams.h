// Carries a member's datagrams over TCP only. It keeps one or two connections to each member that
// it talks to (docs/wire/ginnel.md, section 17).
//
// Datagrams may still be lost: if a connection has no room, a datagram is dropped, and nothing is
// sent again. A connection that breaks or is idle is closed without a message. Each connection
// belongs to one endpoint, and a datagram for that endpoint uses it; if there is none, a new one is
// dialled. The endpoint is the one that we dialled, or the one on which the dialling member says
// that it listens. So answers use the same connection, also through a NAT. If another connection
// has that endpoint already, the new one belongs to the address and port from which it really
// comes. So a false claim takes nothing from a known member, and two members behind one NAT stay
// apart.
#pragma once
#include <map>
#include <memory>

#include "base/timers.h"
#include "io/event_loop.h"
#include "runtime/gossip/datagram_framing.h"
#include "runtime/gossip/datagrams.h"

namespace ginnel::gossip {

class DatagramStreams final : public Datagrams {
 public:
  // The limit for dialled connections, and also for accepted ones. At the limit the connection that
  // was not used for the longest time is closed. So idle connections cannot keep new ones out.
  static constexpr std::size_t kConnectionsMax = 256;
  // The bytes that may wait in one connection, 64 MiB in all. Beyond the limit datagrams are
  // dropped, as in a full socket buffer.
  static constexpr std::size_t kPendingBytesMax = 128 << 10;
  // The time in which a dialled connection must open, and in which an accepted one must send its
  // hello.
  static constexpr Nanoseconds kOpenTime = 10s;
  // A connection without a datagram is closed after this time. The accepting side waits longer, so
  // that the dialling side closes first. Otherwise a datagram that was just sent could be lost.
  static constexpr Nanoseconds kIdleTime = 60s;
  static constexpr Nanoseconds kAcceptedIdleTime = 90s;

  // `port` is the port on which others can dial us.
  DatagramStreams(io::EventLoop& loop, std::uint16_t port, Handlers handlers);
  ~DatagramStreams() override;
  DatagramStreams(const DatagramStreams&) = delete;
  DatagramStreams& operator=(const DatagramStreams&) = delete;

  std::span<std::byte> slot() override { return out_; }
  void commit(const Transmit& transmit) override;
  void flush() override {}  // nothing to do: connections send when they are writable
  void accepted(io::TcpStream stream) override;
  std::size_t connection_count() const override { return connections_.size(); }

 private:
  using Number = std::uint64_t;  // of a connection; never used again
  struct Connection {
    Connection(io::TcpStream s, bool we_dialled)
        : stream(std::move(s)), dialled(we_dialled), reader(!we_dialled) {}
    io::TcpStream stream;
    bool dialled;
    std::optional<Endpoint> peer;  // the endpoint whose datagrams use this connection
    DatagramReader reader;
    bool begun = false;  // the first byte of an accepted connection was checked
    bool open = false;   // both sides are ready for datagrams
    ByteVector pending;
    std::size_t sent = 0;  // bytes of `pending` that were sent
  };
  Connection* find(Number number);
  std::optional<Number> number_to(const Endpoint& to);
  std::optional<Number> add(io::TcpStream stream, bool dialled);
  bool queue(Number number, ConstBytes datagram);
  bool send_pending(Connection& connection);
  void handle(Number number, io::Ready ready);
  void read(Number number);
  void hand_over(Number number, ConstBytes bytes);
  void take(Number number, ConstBytes bytes);
  void know(Number number, Connection& connection, const Endpoint& peer);
  void know_dialler(Number number, Connection& connection);
  void keep(Number number, const Connection& connection);
  void close(Number number);
  DeadlineQueue<Number>& deadlines_of(bool dialled) { return dialled ? dialled_ : accepted_; }
  void set_alarm();
  void expire();

  io::EventLoop& loop_;
  std::uint16_t port_;
  Handlers handlers_;
  std::map<Number, std::unique_ptr<Connection>> connections_;
  std::map<Endpoint, Number> by_peer_;
  DeadlineQueue<Number> dialled_;  // first: not used for the longest time
  DeadlineQueue<Number> accepted_;
  Number numbers_ = 0;
  io::Alarm alarm_;
  ByteVector out_;
  ByteVector in_;
};

}  // namespace ginnel::gossip

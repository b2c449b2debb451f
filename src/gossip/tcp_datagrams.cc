#include "gossip/tcp_datagrams.h"

#include "io/clock.h"
#include "proto/swim/limits.h"

namespace ginnel::gossip {
namespace {

// Detects crashed peers, which never close their connections. The next datagram redials.
constexpr Nanoseconds kUnacknowledgedMax = 10s;

}  // namespace

TcpDatagrams::TcpDatagrams(io::EventLoop& loop, std::uint16_t port, Handlers handlers)
    : loop_(loop),
      port_(port),
      handlers_(std::move(handlers)),
      sockets_(loop, {.on_data = std::bind_front(&TcpDatagrams::handle_data, this),
                      .on_closed = [this](ConnectionId id, swim::StreamEnd) { close(id); }}),
      alarm_(loop.add_alarm([this] { expire(); })),
      out_(swim::kDatagramBytesMax) {}

TcpDatagrams::~TcpDatagrams() { loop_.remove(alarm_); }

// ---- sending ----

void TcpDatagrams::commit(const Transmit& transmit) {
  const ConstBytes datagram = ConstBytes(out_).first(transmit.size);
  const auto id = find_or_dial(transmit.to);
  if (!id || !enqueue(*id, datagram)) {
    ++stats_.failed;
    return;
  }
  ++stats_.sent;
  stats_.sent_bytes += transmit.size;
}

std::optional<TcpDatagrams::ConnectionId> TcpDatagrams::find_or_dial(const Endpoint& to) {
  const auto it = by_peer_.find(to);
  if (it != by_peer_.end()) return it->second;
  auto stream = io::TcpStream::dial(to);
  if (!stream) return std::nullopt;
  const auto id = add(*std::move(stream), true);
  if (id) bind_peer(*id, *find(*id), to);
  return id;
}

std::optional<TcpDatagrams::ConnectionId> TcpDatagrams::add(io::TcpStream stream, bool dialed) {
  auto& deadlines = deadlines_of(dialed);
  if (deadlines.size() >= kConnectionsMax) close(*deadlines.take_expired(*deadlines.next()));
  stream.set_user_timeout(kUnacknowledgedMax);
  const ConnectionId id(++last_id_);
  const Endpoint remote = stream.peer();
  if (!sockets_.add(id, std::move(stream), dialed)) return std::nullopt;
  connections_.emplace(id, Connection{.dialed = dialed, .remote = remote});
  deadlines.set(id, io::now() + kConnectTimeout);
  set_alarm();
  return id;
}

// Returns false if the buffer is full or the connection has failed.
bool TcpDatagrams::enqueue(ConnectionId id, ConstBytes datagram) {
  Connection& connection = *find(id);
  const std::size_t unsent = sockets_.unsent_bytes(id);
  if (unsent + kFrameHeaderBytes + datagram.size() > kPendingBytesMax) return false;
  ByteVector bytes;
  if (!std::exchange(connection.has_begun, true)) {
    write_datagram_hello(port_, bytes);
  } else if (unsent == 0) {
    connection.open = true;
  }
  write_framed(datagram, bytes);
  touch(id, connection);
  sockets_.write(id, bytes);
  return connections_.contains(id);
}

// ---- receiving ----

void TcpDatagrams::accepted(io::TcpStream stream) { (void)add(std::move(stream), false); }

void TcpDatagrams::handle_data(ConnectionId id, ConstBytes bytes) {
  const bool is_first = !std::exchange(find(id)->has_begun, true);
  if (is_first && std::to_integer<std::uint8_t>(bytes[0]) != kDatagramStreamByte) {
    io::TcpStream stream = sockets_.release(id);
    close(id);
    return handlers_.on_stream(std::move(stream), bytes);
  }
  find(id)->reader.feed(bytes);
  while (Connection* connection = find(id)) {
    const auto datagram = connection->reader.next();
    if (connection->reader.failed()) return close(id);
    if (!connection->peer && connection->reader.port()) bind_inbound_peer(id, *connection);
    if (!datagram) return;
    connection->open = true;
    ++stats_.received;
    stats_.received_bytes += datagram->size();
    touch(id, *connection);
    const Endpoint from = *connection->peer;  // a copy: the handler may close the connection
    handlers_.on_datagram(from, *datagram);
  }
}

void TcpDatagrams::bind_inbound_peer(ConnectionId id, Connection& connection) {
  const Endpoint claimed{connection.remote.address, *connection.reader.port()};
  bind_peer(id, connection, by_peer_.contains(claimed) ? connection.remote : claimed);
}

// ---- connection lifecycle ----

TcpDatagrams::Connection* TcpDatagrams::find(ConnectionId id) {
  const auto it = connections_.find(id);
  return it == connections_.end() ? nullptr : &it->second;
}

void TcpDatagrams::bind_peer(ConnectionId id, Connection& connection, const Endpoint& peer) {
  connection.peer = peer;
  by_peer_.emplace(peer, id);
}

// Resets the idle timeout.
void TcpDatagrams::touch(ConnectionId id, const Connection& connection) {
  if (!connection.open) return;
  deadlines_of(connection.dialed)
      .set(id, io::now() + (connection.dialed ? kIdleTimeout : kAcceptedIdleTimeout));
  set_alarm();
}

void TcpDatagrams::close(ConnectionId id) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  const Connection& connection = it->second;
  const auto known = connection.peer ? by_peer_.find(*connection.peer) : by_peer_.end();
  if (known != by_peer_.end() && known->second == id) by_peer_.erase(known);
  deadlines_of(connection.dialed).stop(id);
  sockets_.abort(id);
  connections_.erase(it);
}

void TcpDatagrams::set_alarm() { loop_.set(alarm_, earlier(dialed_.next(), accepted_.next())); }

void TcpDatagrams::expire() {
  const Instant now = io::now();
  while (const auto id = dialed_.take_expired(now)) close(*id);
  while (const auto id = accepted_.take_expired(now)) close(*id);
  set_alarm();
}

}  // namespace ginnel::gossip

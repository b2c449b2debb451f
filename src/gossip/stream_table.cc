#include "gossip/stream_table.h"

#include "io/clock.h"

namespace ginnel::gossip {
namespace {

constexpr std::size_t kReadBytes = 64 << 10;
// Limits reads per event loop iteration, for fairness between streams.
constexpr int kReadsPerTurn = 16;

}  // namespace

StreamTable::StreamTable(io::EventLoop& loop, Handlers handlers)
    : loop_(loop),
      handlers_(std::move(handlers)),
      alarm_(loop.add_alarm([this] { expire(); })),
      buffer_(kReadBytes) {}

StreamTable::~StreamTable() {
  for (const auto& [id, connection] : connections_) loop_.unwatch(connection.stream.fd());
  loop_.remove(alarm_);
}

bool StreamTable::open(swim::StreamId id, const Endpoint& to) {
  auto stream = io::TcpStream::dial(to);
  return stream && add(id, *std::move(stream), true);
}

bool StreamTable::add(swim::StreamId id, io::TcpStream stream, bool dialed) {
  const auto watched = loop_.watch(stream.fd(), {.read = true, .write = dialed},
                                   [this, id](io::Ready ready) { handle(id, ready); });
  if (watched) connections_.emplace(id, Connection{.stream = std::move(stream), .dialed = dialed});
  return watched.has_value();
}

void StreamTable::write(swim::StreamId id, ConstBytes bytes) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  Connection& connection = it->second;
  if (pending_bytes_ + bytes.size() > kPendingBytesMax) {
    return handle_end(id, swim::StreamEnd::kFailed);
  }
  pending_bytes_ += bytes.size();
  // Drop what was sent, since a busy connection may never drain.
  ByteVector& pending = connection.pending;
  const auto sent = static_cast<std::ptrdiff_t>(std::exchange(connection.sent, 0));
  pending.erase(pending.begin(), pending.begin() + sent);
  pending.insert(pending.end(), bytes.begin(), bytes.end());
  if (!flush(connection)) return handle_end(id, swim::StreamEnd::kFailed);
  set_interest(connection);
}

void StreamTable::close(swim::StreamId id) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  it->second.closing = true;
  lingering_.set(id, io::now() + kLingerTime);
  loop_.set(alarm_, lingering_.next());
  finish(id);
}

// Returns false if the connection has failed.
bool StreamTable::flush(Connection& connection) {
  using Status = io::TcpStream::Status;
  while (connection.sent < connection.pending.size()) {
    const auto result =
        connection.stream.write(ConstBytes(connection.pending).subspan(connection.sent));
    if (result.status == Status::kWouldBlock) return true;
    if (result.status != Status::kOk) return false;
    connection.sent += result.size;
    pending_bytes_ -= result.size;
  }
  ByteVector().swap(connection.pending);
  connection.sent = 0;
  return true;
}

void StreamTable::handle(swim::StreamId id, io::Ready ready) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  if (ready.write && !flush(it->second)) return handle_end(id, swim::StreamEnd::kFailed);
  if (ready.read) read(id);
  const auto current = connections_.find(id);
  if (current == connections_.end()) return;
  if (current->second.closing) return finish(id);
  set_interest(current->second);
}

void StreamTable::read(swim::StreamId id) {
  using Status = io::TcpStream::Status;
  for (int turn = 0; turn < kReadsPerTurn; ++turn) {
    const auto it = connections_.find(id);  // a handler may have closed it
    if (it == connections_.end() || it->second.read_ended) return;
    Connection& connection = it->second;
    const auto result = connection.stream.read(buffer_);
    if (result.status == Status::kWouldBlock) return;
    if (result.status == Status::kOk) {
      if (!connection.closing) handlers_.on_data(id, ConstBytes(buffer_).first(result.size));
      continue;
    }
    connection.read_ended = true;
    return handle_end(
        id, result.status == Status::kEof ? swim::StreamEnd::kClosed : swim::StreamEnd::kFailed);
  }
}

// Removes a closed stream once it is flushed. The accepting side also waits for EOF, because
// closing with unread input would reset the connection and discard our response.
void StreamTable::finish(swim::StreamId id) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  Connection& connection = it->second;
  if (!connection.pending.empty()) return set_interest(connection);
  if (connection.dialed || connection.read_ended) return abort(id);
  if (!std::exchange(connection.write_shut_down, true)) connection.stream.shutdown_write();
  set_interest(connection);
}

// Handles EOF or an error. The agent responds to on_closed with close().
void StreamTable::handle_end(swim::StreamId id, swim::StreamEnd end) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  const bool half_closed = end == swim::StreamEnd::kClosed && !it->second.pending.empty();
  if (it->second.closing) {
    if (half_closed)
      set_interest(it->second);
    else
      abort(id);
    return;
  }
  if (end == swim::StreamEnd::kFailed)
    abort(id);
  else
    set_interest(it->second);
  handlers_.on_closed(id, end);
}

void StreamTable::abort(swim::StreamId id) {
  const auto it = connections_.find(id);
  if (it == connections_.end()) return;
  pending_bytes_ -= it->second.unsent_bytes();
  loop_.unwatch(it->second.stream.fd());
  connections_.erase(it);
  lingering_.stop(id);
}

io::TcpStream StreamTable::release(swim::StreamId id) {
  io::TcpStream stream = std::move(connections_.at(id).stream);
  loop_.unwatch(stream.fd());
  abort(id);
  return stream;
}

void StreamTable::set_interest(const Connection& connection) {
  loop_.set_interest(connection.stream.fd(),
                     {.read = !connection.read_ended, .write = !connection.pending.empty()});
}

void StreamTable::expire() {
  const Instant now = io::now();
  while (const auto id = lingering_.take_expired(now)) abort(*id);
  loop_.set(alarm_, lingering_.next());
}

}  // namespace ginnel::gossip

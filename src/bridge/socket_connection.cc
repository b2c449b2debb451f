#include "bridge/socket_connection.h"

#include "io/clock.h"

namespace ginnel::bridge {
namespace {

constexpr int kLivenessChecksPerTimeout = 8;
// Like TCP's FIN-WAIT-2 timeout: the far end gets this long to close in turn and avoid a reset.
constexpr Nanoseconds kClosedTimeout = 5s;

}  // namespace

// Only a remote host needs a receive window that grows with the round trip.
void limit_buffers(io::TcpStream& socket) {
  constexpr std::size_t kBytes = 128 << 10;
  socket.limit_unsent(kBytes);
  if (socket.peer().address.is_loopback()) socket.limit_received(kBytes);
}

DialResult SocketConnection::dial(io::EventLoop& loop, std::optional<io::TcpStream> dialed) {
  if (!dialed) return Fail(int{errno});
  auto out = std::make_unique<SocketConnection>(loop, *std::move(dialed));
  out->is_connecting_ = out->error_ == 0;
  out->wait_for({.write = true});
  return std::unique_ptr<Connection>(std::move(out));
}

SocketConnection::SocketConnection(io::EventLoop& loop, io::TcpStream socket,
                                   Nanoseconds dead_peer_timeout)
    : loop_(loop), socket_(std::move(socket)), dead_peer_timeout_(dead_peer_timeout) {
  socket_.reset_on_close();  // also takes effect if this process is killed
  limit_buffers(socket_);
  if (socket_.enable_keepalive(dead_peer_timeout_))
    loop_.set(liveness_check_, io::now() + dead_peer_timeout_);
  wait_for({});
}

SocketConnection::~SocketConnection() {
  loop_.remove(liveness_check_);
  loop_.unwatch(socket_.fd());
}

Connection::IoResult SocketConnection::read(Bytes out) {
  if (interest_.read && error_ == 0) return {Status::kWouldBlock};
  const IoResult result = socket_.read(out);
  if (result.status == Status::kFailed) error_ = errno;
  // The kernel reports a reset only once, possibly to write(), and then an ordinary end of file.
  if (result.size == 0 && error_ != 0 && !has_complete_input()) return {Status::kFailed};
  if (result.status == Status::kWouldBlock) wait_for({.read = true, .write = interest_.write});
  return result;
}

Connection::IoResult SocketConnection::write(ConstBytes bytes) {
  if (error_ != 0) return {Status::kFailed};
  if (interest_.write) return {Status::kWouldBlock};
  const IoResult result = socket_.write(bytes);
  if (result.status == Status::kFailed) error_ = errno;
  if (result.status == Status::kWouldBlock) wait_for({.read = interest_.read, .write = true});
  return result;
}

void SocketConnection::shutdown_write() {
  is_write_shut_down_ = true;
  socket_.shutdown_write();
  socket_.reset_on_close(false);
}

// The socket is watched even without an interest, so that its failure is noticed at once and a
// forked child closes it.
void SocketConnection::wait_for(io::Interest interest) {
  interest_ = interest;
  if (is_watched_) return loop_.set_interest(socket_.fd(), interest);
  const auto handler = [this](io::Ready ready) { handle_ready(ready); };
  is_watched_ = loop_.watch(socket_.fd(), interest, handler).has_value();
  if (!is_watched_) error_ = ENOMEM;
}

void SocketConnection::handle_ready(io::Ready ready) {
  const bool has_hung_up = (ready.read && !interest_.read) || (ready.write && !interest_.write);
  const bool was_connecting = std::exchange(is_connecting_, false);
  if ((was_connecting || has_hung_up) && error_ == 0) error_ = socket_.take_error();
  wait_for({.read = interest_.read && !ready.read, .write = interest_.write && !ready.write});
  if (has_hung_up) {  // it would be reported forever
    loop_.unwatch(socket_.fd());
    is_watched_ = false;
    loop_.set(liveness_check_, io::now() + kClosedTimeout);
  }
  wake();
}

// Keepalives pause while there is data to send. This is the user timeout for that case (RFC 5482).
// Deviation: TCP_USER_TIMEOUT would also abort a live client that keeps its window closed.
void SocketConnection::check_liveness() {
  if (error_ != 0) return;
  // A closed Unix socket hangs up without an error, but must not pass for a half-closed one.
  if (!is_watched_ && !is_write_shut_down_) {
    error_ = EPIPE;
    return wake();
  }
  if (socket_.unanswered_for() < dead_peer_timeout_)
    return loop_.set(liveness_check_, io::now() + dead_peer_timeout_ / kLivenessChecksPerTimeout);
  error_ = ETIMEDOUT;
  wake();
}

}  // namespace ginnel::bridge

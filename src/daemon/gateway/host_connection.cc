#include "daemon/gateway/host_connection.h"

#include <cerrno>

namespace ginnel::gateway {

DialResult HostConnection::dial(io::EventLoop& loop, const Endpoint& to,
                                const std::string& device) {
  auto socket = device.empty() ? io::TcpStream::dial(to) : io::TcpStream::dial_via(to, device);
  if (!socket) return Fail(int{errno});
  auto out = std::make_unique<HostConnection>(loop, *std::move(socket));
  out->is_connecting_ = true;
  out->wait_for({.write = true});
  return std::unique_ptr<Connection>(std::move(out));
}

HostConnection::HostConnection(io::EventLoop& loop, io::TcpStream socket)
    : loop_(loop), socket_(std::move(socket)) {
  socket_.reset_on_close();
}

Connection::IoResult HostConnection::read(Bytes out) {
  if (interest_.read) return {Status::kWouldBlock};
  const IoResult result = socket_.read(out);
  if (result.status == Status::kFailed) error_ = errno;
  if (result.status == Status::kWouldBlock) wait_for({.read = true, .write = interest_.write});
  // The kernel reports a reset only once, possibly to write(), and then an ordinary end of file.
  // EPIPE means that the other end had finished sending before the reset.
  if (result.status == Status::kEof && error_ != 0 && error_ != EPIPE) return {Status::kFailed};
  return result;
}

Connection::IoResult HostConnection::write(ConstBytes bytes) {
  if (error_ != 0) return {Status::kFailed};
  if (interest_.write) return {Status::kWouldBlock};
  const IoResult result = socket_.write(bytes);
  if (result.status == Status::kFailed) error_ = errno;
  if (result.status == Status::kWouldBlock) wait_for({.read = interest_.read, .write = true});
  return result;
}

void HostConnection::shutdown_write() {
  socket_.shutdown_write();
  socket_.reset_on_close(false);
}

// Without an interest, the socket must not be watched, because epoll always reports a hangup.
void HostConnection::wait_for(io::Interest interest) {
  const bool is_watched = std::exchange(interest_, interest) != io::Interest();
  if (interest == io::Interest()) return loop_.unwatch(socket_.fd());
  if (is_watched) return loop_.set_interest(socket_.fd(), interest);
  if (loop_.watch(socket_.fd(), interest, [this](io::Ready ready) { handle_ready(ready); })) return;
  interest_ = {};
  is_connecting_ = false;
  error_ = ENOMEM;
}

void HostConnection::handle_ready(io::Ready ready) {
  if (std::exchange(is_connecting_, false)) error_ = socket_.take_error();
  wait_for({.read = interest_.read && !ready.read, .write = interest_.write && !ready.write});
  wake();
}

}  // namespace ginnel::gateway

#include "io/tcp.h"

#include <linux/tcp.h>
#include <sys/ioctl.h>

#include <cerrno>

#include "io/port_owner.h"
#include "io/socket_address.h"
#include "io/system_error.h"
#include "io/underlay.h"

namespace ginnel::io {
namespace {

constexpr int kBacklog = 512;

bool set(int fd, int level, int option, int value) {
  return ::setsockopt(fd, level, option, &value, sizeof value) == 0;
}

TcpStream::Outcome outcome(ssize_t size) {
  using Status = TcpStream::Status;
  if (size > 0) return {Status::kOk, static_cast<std::size_t>(size)};
  if (size == 0) return {Status::kEnd, 0};
  if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) return {Status::kWait, 0};
  return {Status::kFailed, 0};
}

Error bind_error(int number, const Endpoint& bind) {
  const std::string what = "listen on tcp://" + bind.text();
  if (number == EADDRINUSE) {
    const auto owner = port_owner(Transport::kTcp, bind);
    return {Errc::kPortBusy,
            what + ": port " + std::to_string(bind.port) + " is in use" +
                (owner ? " by " + owner->text() : std::string()),
            "stop that program, or choose another port"};
  }
  if (number == EADDRNOTAVAIL) {
    return {Errc::kConfigValue, what + ": no interface of this host has this address",
            "choose an address of this host"};
  }
  return system_error(number, Errc::kInternal, what);
}

sa_family_t family_of(const Endpoint& at) { return at.address.is_v4() ? AF_INET : AF_INET6; }

Fd socket_for(const Endpoint& at) {
  return Fd(::socket(family_of(at), SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

std::optional<TcpStream> begin_connect(Fd fd, const Endpoint& to) {
  if (!fd) return std::nullopt;
  set(fd.get(), IPPROTO_TCP, TCP_NODELAY, 1);
  SocketAddress name{};
  const socklen_t size = to_socket_address(to, family_of(to), name);
  if (::connect(fd.get(), &name.any, size) != 0 && errno != EINPROGRESS) return std::nullopt;
  return TcpStream(std::move(fd), to);
}

bool bind_shared(int fd, Endpoint from, sa_family_t family) {
  if (from.address.is_unspecified()) from.address = family == AF_INET ? Address::v4(0) : Address();
  if (family_of(from) != family) return false;
  set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  set(fd, SOL_SOCKET, SO_REUSEPORT, 1);
  SocketAddress name{};
  const socklen_t size = to_socket_address(from, family, name);
  return ::bind(fd, &name.any, size) == 0;
}

}  // namespace

std::optional<TcpStream> TcpStream::dial(const Endpoint& to) {
  return begin_connect(socket_for(to), to);
}

std::optional<TcpStream> TcpStream::dial_underlay(const Endpoint& to,
                                                  const std::optional<Endpoint>& from) {
  Fd fd = socket_for(to);
  if (!fd || (from && !bind_shared(fd.get(), *from, family_of(to)))) return std::nullopt;
  mark_as_underlay(fd.get());
  return begin_connect(std::move(fd), to);
}

TcpStream::Outcome TcpStream::peek(Bytes out) {
  return outcome(::recv(fd_.get(), out.data(), out.size(), MSG_PEEK));
}

TcpStream::Outcome TcpStream::read(Bytes out) {
  return outcome(::recv(fd_.get(), out.data(), out.size(), 0));
}

TcpStream::Outcome TcpStream::write(ConstBytes bytes) {
  const ssize_t sent = ::send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  // Before the connection is open, ENOTCONN means "not yet".
  if (sent < 0 && errno == ENOTCONN) return {Status::kWait, 0};
  return outcome(sent);
}

void TcpStream::give_up_after(Nanoseconds silence) {
  const auto count = std::chrono::duration_cast<std::chrono::milliseconds>(silence).count();
  set(fd_.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, static_cast<int>(count));
}

void TcpStream::limit_unsent(std::size_t bytes) {
  set(fd_.get(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, static_cast<int>(bytes));
}

std::string TcpStream::swap_congestion_control(const std::string& name) {
  std::array<char, 32> before{};
  socklen_t size = before.size() - 1;
  (void)::getsockopt(fd_.get(), IPPROTO_TCP, TCP_CONGESTION, before.data(), &size);
  size = static_cast<socklen_t>(name.size());
  (void)::setsockopt(fd_.get(), IPPROTO_TCP, TCP_CONGESTION, name.data(), size);
  return before.data();
}

Endpoint TcpStream::local() const {
  SocketAddress name{};
  socklen_t size = sizeof name;
  return ::getsockname(fd_.get(), &name.any, &size) == 0 ? to_endpoint(name) : Endpoint();
}

void TcpStream::reset_on_close(bool resets) {
  const linger now{.l_onoff = resets, .l_linger = 0};
  (void)::setsockopt(fd_.get(), SOL_SOCKET, SO_LINGER, &now, sizeof now);
}

int TcpStream::take_error() const {
  int error = 0;
  socklen_t size = sizeof error;
  return ::getsockopt(fd_.get(), SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

std::size_t TcpStream::unacknowledged() const {
  int bytes = 0;
  return ::ioctl(fd_.get(), TIOCOUTQ, &bytes) == 0 ? static_cast<std::size_t>(bytes) : 0;
}

TcpStream::Progress TcpStream::progress() const {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(fd_.get(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return {};
  return {info.tcpi_bytes_acked, std::chrono::microseconds(info.tcpi_min_rtt)};
}

void TcpStream::shut_down() { ::shutdown(fd_.get(), SHUT_WR); }

Result<std::unique_ptr<TcpListener>, Error> TcpListener::open(const Endpoint& bind) {
  const bool both = bind.address == Address{};
  const sa_family_t family = family_of(bind);
  Fd fd = socket_for(bind);
  if (!fd && both && errno == EAFNOSUPPORT) return open({Address::v4(0), bind.port});
  if (!fd) return Fail(system_error(errno, Errc::kInternal, "open a TCP socket"));
  // Connections of an earlier run may still exist. A running listener still keeps its port.
  set(fd.get(), SOL_SOCKET, SO_REUSEADDR, 1);
  if (family == AF_INET6) set(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, both ? 0 : 1);
  SocketAddress name{};
  socklen_t size = to_socket_address(bind, family, name);
  if (::bind(fd.get(), &name.any, size) != 0 || ::listen(fd.get(), kBacklog) != 0) {
    return Fail(bind_error(errno, bind));
  }
  size = sizeof name;
  if (::getsockname(fd.get(), &name.any, &size) != 0) return Fail(bind_error(errno, bind));
  return std::unique_ptr<TcpListener>(new TcpListener(std::move(fd), to_endpoint(name)));
}

// Set only after the bind, which so has failed if another program has the port.
void TcpListener::share_port() { set(fd_.get(), SOL_SOCKET, SO_REUSEPORT, 1); }

Result<TcpStream, TcpListener::Refusal> TcpListener::accept() {
  SocketAddress name{};
  socklen_t size = sizeof name;
  Fd fd(::accept4(fd_.get(), &name.any, &size, SOCK_CLOEXEC | SOCK_NONBLOCK));
  if (!fd) {
    const bool exhausted =
        errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM;
    return Fail(exhausted ? Refusal::kExhausted : Refusal::kNobody);
  }
  set(fd.get(), IPPROTO_TCP, TCP_NODELAY, 1);
  return TcpStream(std::move(fd), to_endpoint(name));
}

}  // namespace ginnel::io

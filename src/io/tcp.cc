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

bool set_option(int fd, int level, int option, int value) {
  return ::setsockopt(fd, level, option, &value, sizeof value) == 0;
}

TcpStream::IoResult to_io_result(ssize_t size) {
  using Status = TcpStream::Status;
  if (size > 0) return {Status::kOk, static_cast<std::size_t>(size)};
  if (size == 0) return {Status::kEof, 0};
  if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) return {Status::kWouldBlock, 0};
  return {Status::kFailed, 0};
}

Error bind_error(int error_number, const Endpoint& bind) {
  const std::string operation = "listen on tcp://" + bind.text();
  if (error_number == EADDRINUSE) {
    const auto owner = port_owner(Transport::kTcp, bind);
    return {Errc::kPortBusy,
            operation + ": port " + std::to_string(bind.port) + " is in use" +
                (owner ? " by " + owner->text() : std::string()),
            "stop that program, or choose another port"};
  }
  if (error_number == EADDRNOTAVAIL) {
    return {Errc::kConfigValue, operation + ": address is not assigned to any local interface",
            "choose a local address"};
  }
  return system_error(error_number, Errc::kInternal, operation);
}

sa_family_t family_of(const Endpoint& endpoint) {
  return endpoint.address.is_v4() ? AF_INET : AF_INET6;
}

Fd open_tcp_socket(const Endpoint& endpoint) {
  return Fd(::socket(family_of(endpoint), SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

std::optional<TcpStream> start_connect(Fd fd, const Endpoint& to) {
  if (!fd) return std::nullopt;
  set_option(fd.get(), IPPROTO_TCP, TCP_NODELAY, 1);
  SocketAddress name{};
  const socklen_t size = to_socket_address(to, family_of(to), name);
  if (::connect(fd.get(), &name.any, size) != 0 && errno != EINPROGRESS) return std::nullopt;
  return TcpStream(std::move(fd), to);
}

bool bind_shared(int fd, Endpoint from, sa_family_t family) {
  if (from.address.is_unspecified()) from.address = family == AF_INET ? Address::v4(0) : Address();
  if (family_of(from) != family) return false;
  set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  set_option(fd, SOL_SOCKET, SO_REUSEPORT, 1);
  SocketAddress name{};
  const socklen_t size = to_socket_address(from, family, name);
  return ::bind(fd, &name.any, size) == 0;
}

}  // namespace

std::optional<TcpStream> TcpStream::dial(const Endpoint& to) {
  return start_connect(open_tcp_socket(to), to);
}

std::optional<TcpStream> TcpStream::dial_underlay(const Endpoint& to,
                                                  const std::optional<Endpoint>& from,
                                                  const Egress& egress) {
  Fd fd = open_tcp_socket(to);
  Endpoint local = from.value_or(Endpoint{});
  if (!egress.source.is_unspecified()) local.address = egress.source;
  if (!fd || (local != Endpoint{} && !bind_shared(fd.get(), local, family_of(to))))
    return std::nullopt;
  // Unprivileged since Linux 5.7.
  const int index = static_cast<int>(egress.interface.value());
  if (index != 0 && !set_option(fd.get(), SOL_SOCKET, SO_BINDTOIFINDEX, index)) return std::nullopt;
  mark_as_underlay(fd.get());
  return start_connect(std::move(fd), to);
}

std::optional<TcpStream> TcpStream::dial_via(const Endpoint& to, const std::string& device) {
  Fd fd = open_tcp_socket(to);
  const auto size = static_cast<socklen_t>(device.size());
  if (!fd || ::setsockopt(fd.get(), SOL_SOCKET, SO_BINDTODEVICE, device.data(), size) != 0)
    return std::nullopt;
  return start_connect(std::move(fd), to);
}

TcpStream::IoResult TcpStream::peek(Bytes out) {
  return to_io_result(::recv(fd_.get(), out.data(), out.size(), MSG_PEEK));
}

TcpStream::IoResult TcpStream::read(Bytes out) {
  return to_io_result(::recv(fd_.get(), out.data(), out.size(), 0));
}

TcpStream::IoResult TcpStream::write(ConstBytes bytes) {
  const ssize_t sent = ::send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  // ENOTCONN means the connect is still in progress.
  if (sent < 0 && errno == ENOTCONN) return {Status::kWouldBlock, 0};
  return to_io_result(sent);
}

void TcpStream::set_user_timeout(Nanoseconds timeout) {
  const auto count = std::chrono::duration_cast<std::chrono::milliseconds>(timeout).count();
  set_option(fd_.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, static_cast<int>(count));
}

void TcpStream::limit_unsent(std::size_t bytes) {
  set_option(fd_.get(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, static_cast<int>(bytes));
}

std::string TcpStream::swap_congestion_control(const std::string& name) {
  std::array<char, 32> previous{};
  socklen_t size = previous.size() - 1;
  (void)::getsockopt(fd_.get(), IPPROTO_TCP, TCP_CONGESTION, previous.data(), &size);
  size = static_cast<socklen_t>(name.size());
  (void)::setsockopt(fd_.get(), IPPROTO_TCP, TCP_CONGESTION, name.data(), size);
  return previous.data();
}

Endpoint TcpStream::local() const {
  SocketAddress name{};
  socklen_t size = sizeof name;
  return ::getsockname(fd_.get(), &name.any, &size) == 0 ? to_endpoint(name) : Endpoint();
}

void TcpStream::reset_on_close(bool enable) {
  const linger option{.l_onoff = enable, .l_linger = 0};
  (void)::setsockopt(fd_.get(), SOL_SOCKET, SO_LINGER, &option, sizeof option);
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

void TcpStream::shutdown_write() { ::shutdown(fd_.get(), SHUT_WR); }

Result<std::unique_ptr<TcpListener>, Error> TcpListener::open(const Endpoint& bind) {
  const bool dual_stack = bind.address == Address{};
  const sa_family_t family = family_of(bind);
  Fd fd = open_tcp_socket(bind);
  if (!fd && dual_stack && errno == EAFNOSUPPORT) return open({Address::v4(0), bind.port});
  if (!fd) return Fail(system_error(errno, Errc::kInternal, "open a TCP socket"));
  // Allow rebinding while old connections linger. This cannot displace an active listener.
  set_option(fd.get(), SOL_SOCKET, SO_REUSEADDR, 1);
  if (family == AF_INET6) set_option(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, dual_stack ? 0 : 1);
  SocketAddress name{};
  socklen_t size = to_socket_address(bind, family, name);
  if (::bind(fd.get(), &name.any, size) != 0 || ::listen(fd.get(), kBacklog) != 0) {
    return Fail(bind_error(errno, bind));
  }
  size = sizeof name;
  if (::getsockname(fd.get(), &name.any, &size) != 0) return Fail(bind_error(errno, bind));
  return std::unique_ptr<TcpListener>(new TcpListener(std::move(fd), to_endpoint(name)));
}

// SO_REUSEPORT is set only after bind(), so that binding still fails if the port is in use.
void TcpListener::enable_reuse_port() { set_option(fd_.get(), SOL_SOCKET, SO_REUSEPORT, 1); }

void TcpListener::shutdown() { ::shutdown(fd_.get(), SHUT_RDWR); }

Result<TcpStream, TcpListener::AcceptError> TcpListener::accept() {
  SocketAddress name{};
  socklen_t size = sizeof name;
  Fd fd(::accept4(fd_.get(), &name.any, &size, SOCK_CLOEXEC | SOCK_NONBLOCK));
  if (!fd) {
    const bool exhausted =
        errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM;
    return Fail(exhausted ? AcceptError::kExhausted : AcceptError::kWouldBlock);
  }
  set_option(fd.get(), IPPROTO_TCP, TCP_NODELAY, 1);
  return TcpStream(std::move(fd), to_endpoint(name));
}

}  // namespace ginnel::io

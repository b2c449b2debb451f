#include <linux/tcp.h>
#include <sys/ioctl.h>

#include "io/linux/port_owner.h"
#include "io/sockets/native.h"
#include "io/tcp.h"
#include "io/underlay.h"

namespace ginnel::io {

Fd open_socket(sa_family_t family, int type) {
  return Fd(::socket(family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

Fd accept_socket(int listener, SocketAddress& peer) {
  socklen_t size = sizeof peer;
  return Fd(::accept4(listener, &peer.any, &size, SOCK_CLOEXEC | SOCK_NONBLOCK));
}

bool bind_socket(int fd, sa_family_t family, const Endpoint& local) {
  SocketAddress name{};
  const socklen_t size = to_socket_address(local, family, name);
  return ::bind(fd, &name.any, size) == 0;
}

bool connect_socket(int fd, const SocketAddress& to, socklen_t size) {
  return ::connect(fd, &to.any, size) == 0 || errno == EINPROGRESS;
}

std::ptrdiff_t receive_stream(int fd, Bytes out, int flags) {
  return ::recv(fd, out.data(), out.size(), flags);
}

std::ptrdiff_t send_stream(int fd, ConstBytes bytes) {
  const ssize_t sent = ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (sent < 0 && errno == ENOTCONN) errno = EAGAIN;
  return sent;
}

void disable_nagle(int fd) { set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1); }

void reserve_port(int fd) { set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1); }

bool share_port(int fd) {
  return set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1) && set_option(fd, SOL_SOCKET, SO_REUSEPORT, 1);
}

// Unprivileged since Linux 5.7.
bool bind_to_interface(int fd, InterfaceIndex index) {
  return set_option(fd, SOL_SOCKET, SO_BINDTOIFINDEX, index.value());
}

std::optional<std::string> describe_port_owner(int type, const Endpoint& local) {
  const auto owner = port_owner(type == SOCK_DGRAM ? Transport::kUdp : Transport::kTcp, local);
  return owner ? std::optional(owner->text()) : std::nullopt;
}

addrinfo* look_up_host(const std::string& host, const addrinfo& hints) {
  addrinfo* found = nullptr;
  return ::getaddrinfo(host.c_str(), nullptr, &hints, &found) == 0 ? found : nullptr;
}

void mark_as_underlay(int socket) {
  (void)::setsockopt(socket, SOL_SOCKET, SO_MARK, &kUnderlayMark, sizeof kUnderlayMark);
}

std::uint32_t mark_of(int socket) {
  std::uint32_t mark = 0;
  socklen_t size = sizeof mark;
  (void)::getsockopt(socket, SOL_SOCKET, SO_MARK, &mark, &size);
  return mark;
}

std::optional<TcpStream> TcpStream::dial_via(const Endpoint& to, const std::string& device) {
  Fd fd = open_socket(socket_family(to), SOCK_STREAM);
  const auto size = static_cast<socklen_t>(device.size());
  if (!fd || ::setsockopt(fd.get(), SOL_SOCKET, SO_BINDTODEVICE, device.data(), size) != 0)
    return std::nullopt;
  disable_nagle(fd.get());
  if (!connect_socket(fd.get(), to)) return std::nullopt;
  return TcpStream(std::move(fd), to);
}

Result<std::unique_ptr<TcpListener>, Error> TcpListener::open_on(const Endpoint& bind,
                                                                 InterfaceIndex device) {
  Fd fd = open_socket(socket_family(bind), SOCK_STREAM);
  if (!fd && errno == EAFNOSUPPORT) return std::unique_ptr<TcpListener>();
  if (fd) {
    set_option(fd.get(), IPPROTO_IP, IP_FREEBIND, 1);  // also applies to IPv6
    bind_to_interface(fd.get(), device);
  }
  return listen_on(std::move(fd), bind);
}

void TcpStream::set_user_timeout(Nanoseconds timeout) {
  const auto count = std::chrono::duration_cast<std::chrono::milliseconds>(timeout).count();
  set_option(fd_.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, static_cast<int>(count));
}

bool TcpStream::enable_keepalive(Nanoseconds timeout) {
  constexpr int kProbes = 4;
  const int interval = std::max(1, static_cast<int>(timeout / 1s) / (2 * kProbes));
  return set_option(fd(), IPPROTO_TCP, TCP_KEEPIDLE, kProbes * interval) &&
         set_option(fd(), IPPROTO_TCP, TCP_KEEPINTVL, interval) &&
         set_option(fd(), IPPROTO_TCP, TCP_KEEPCNT, kProbes) &&
         set_option(fd(), SOL_SOCKET, SO_KEEPALIVE, 1);
}

// Window probes become minutes apart, so silence alone proves nothing.
Nanoseconds TcpStream::unanswered_for() const {
  constexpr int kAttemptsMin = 3;
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(fd(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return 0ns;
  if (std::max(info.tcpi_probes, info.tcpi_retransmits) < kAttemptsMin) return 0ns;
  return std::chrono::milliseconds(info.tcpi_last_ack_recv);
}

void TcpStream::limit_received(std::size_t bytes) {
  set_option(fd(), SOL_SOCKET, SO_RCVBUF, static_cast<int>(bytes));
}

bool TcpStream::use_bbr() {
  constexpr std::string_view kName = "bbr";
  return ::setsockopt(fd_.get(), IPPROTO_TCP, TCP_CONGESTION, kName.data(), kName.size()) == 0;
}

void TcpStream::limit_unsent(std::size_t bytes) {
  // A Unix socket has no data in flight, so its send buffer is the limit. The kernel doubles it.
  if (!set_option(fd_.get(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, static_cast<int>(bytes)) &&
      errno == EOPNOTSUPP)
    set_option(fd_.get(), SOL_SOCKET, SO_SNDBUF, static_cast<int>(bytes));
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

void TcpListener::shutdown() { ::shutdown(fd_.get(), SHUT_RDWR); }

}  // namespace ginnel::io

#include "io/tcp.h"

#include <cerrno>

#include "io/sockets/native.h"
#include "io/system_error.h"
#include "io/underlay.h"

namespace ginnel::io {
namespace {

constexpr int kBacklog = 512;

TcpStream::IoResult to_io_result(std::ptrdiff_t size) {
  using Status = TcpStream::Status;
  if (size > 0) return {Status::kOk, static_cast<std::size_t>(size)};
  if (size == 0) return {Status::kEof, 0};
  if (errno == EAGAIN || errno == EINTR) return {Status::kWouldBlock, 0};
  return {Status::kFailed, 0};
}

Error bind_error(int error_number, const Endpoint& bind) {
  const std::string operation = "listen on tcp://" + bind.text();
  if (error_number == EADDRINUSE) {
    const auto owner = describe_port_owner(SOCK_STREAM, bind);
    return {Errc::kPortBusy,
            operation + ": port " + std::to_string(bind.port) + " is in use" +
                (owner ? " by " + *owner : std::string()),
            "stop that program, or choose another port"};
  }
  if (error_number == EADDRNOTAVAIL) {
    return {Errc::kConfigValue, operation + ": address is not assigned to any local interface",
            "choose a local address"};
  }
  return system_error(error_number, Errc::kInternal, operation);
}

Fd open_tcp_socket(const Endpoint& endpoint) {
  return open_socket(socket_family(endpoint), SOCK_STREAM);
}

std::optional<TcpStream> start_connect(Fd fd, const Endpoint& to) {
  if (!fd) return std::nullopt;
  disable_nagle(fd.get());
  if (!connect_socket(fd.get(), to)) return std::nullopt;
  return TcpStream(std::move(fd), to);
}

bool bind_shared(int fd, Endpoint from, sa_family_t family) {
  if (from.address.is_unspecified()) from.address = family == AF_INET ? Address::v4(0) : Address();
  if (socket_family(from) != family) return false;
  return (share_port(fd) || from.port == 0) && bind_socket(fd, family, from);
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
  if (!fd || (local != Endpoint{} && !bind_shared(fd.get(), local, socket_family(to))))
    return std::nullopt;
  if (egress.interface != InterfaceIndex() && !bind_to_interface(fd.get(), egress.interface))
    return std::nullopt;
  mark_as_underlay(fd.get());
  return start_connect(std::move(fd), to);
}

TcpStream::IoResult TcpStream::peek(Bytes out) {
  return to_io_result(receive_stream(fd_.get(), out, MSG_PEEK));
}

TcpStream::IoResult TcpStream::read(Bytes out) {
  return to_io_result(receive_stream(fd_.get(), out, 0));
}

TcpStream::IoResult TcpStream::write(ConstBytes bytes) {
  return to_io_result(send_stream(fd_.get(), bytes));
}

Endpoint TcpStream::local() const { return local_endpoint(fd_.get()); }

void TcpStream::reset_on_close(bool enable) {
  const linger option{.l_onoff = enable, .l_linger = 0};
  set_option(fd_.get(), SOL_SOCKET, SO_LINGER, option);
}

int TcpStream::take_error() const {
  const auto error = get_option(fd_.get(), SOL_SOCKET, SO_ERROR);
  return error ? errno_from_native(*error) : EBADF;
}

Result<std::unique_ptr<TcpListener>, Error> TcpListener::open(const Endpoint& bind) {
  const bool dual_stack = bind.address == Address{};
  Fd fd = open_tcp_socket(bind);
  if (!fd && dual_stack && errno == EAFNOSUPPORT) return open({Address::v4(0), bind.port});
  return listen_on(std::move(fd), bind);
}

Result<std::unique_ptr<TcpListener>, Error> TcpListener::listen_on(Fd fd, const Endpoint& bind) {
  const bool dual_stack = bind.address == Address{};
  const sa_family_t family = socket_family(bind);
  if (!fd) return Fail(system_error(errno, Errc::kInternal, "open a TCP socket"));
  reserve_port(fd.get());
  if (family == AF_INET6) set_option(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, dual_stack ? 0 : 1);
  if (!bind_socket(fd.get(), family, bind)) return Fail(bind_error(errno, bind));
  // Fails only if another socket on this port has started to listen first.
  if (::listen(fd.get(), kBacklog) != 0) return Fail(bind_error(EADDRINUSE, bind));
  const Endpoint bound = local_endpoint(fd.get());
  return std::unique_ptr<TcpListener>(new TcpListener(std::move(fd), bound));
}

// The port is shared only after bind(), so that binding still fails if the port is in use.
void TcpListener::enable_reuse_port() { share_port(fd_.get()); }

Result<TcpStream, TcpListener::AcceptError> TcpListener::accept() {
  SocketAddress name{};
  Fd fd = accept_socket(fd_.get(), name);
  if (!fd) {
    const bool exhausted =
        errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM;
    return Fail(exhausted ? AcceptError::kExhausted : AcceptError::kWouldBlock);
  }
  disable_nagle(fd.get());
  return TcpStream(std::move(fd), to_endpoint(name));
}

}  // namespace ginnel::io

#include "tools/demo/transfer.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <optional>
#include <vector>

#include "io/sockets/socket_address.h"
#include "io/system_error.h"
#include "tools/demo/netns.h"

namespace ginnel::demo {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kPatternBytes = 61 * 1024;  // not a multiple of a segment or buffer size
constexpr std::chrono::seconds kStallTimeout{5};

// A pseudorandom pattern that exposes lost, duplicated or reordered bytes.
std::vector<char> pattern() {
  std::vector<char> out(kPatternBytes);
  std::uint32_t state = 1;
  for (char& c : out) {
    state = state * 1664525 + 1013904223;  // LCG from Numerical Recipes
    c = static_cast<char>(state >> 24);
  }
  return out;
}

Result<io::Fd, Error> tcp_socket(const std::string& netns, sa_family_t family) {
  const auto netns_guard = ScopedNetns::enter(netns);
  if (!netns_guard) return Fail(netns_guard.error());
  io::Fd socket(::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket) return Fail(io::system_error(errno, Errc::kInternal, "TCP socket"));
  return socket;
}

class TcpTransfer {
 public:
  explicit TcpTransfer(const TransferOptions& options) : options_(options), pattern_(pattern()) {}
  Result<TransferResult, Error> operator()();

 private:
  Result<void, Error> listen();
  Result<void, Error> connect();
  Result<void, Error> wait();
  Result<void, Error> accept();
  Result<void, Error> check_connection();
  Result<void, Error> send();
  Result<void, Error> receive();

  const TransferOptions& options_;
  const std::vector<char> pattern_;
  std::array<char, kPatternBytes> buffer_;
  Endpoint endpoint_;
  io::Fd listener_, sender_, receiver_;
  std::uint64_t sent_ = 0, received_ = 0;
  std::optional<Clock::time_point> started_;  // when the connection was accepted
  Clock::time_point last_received_;
  bool all_sent_ = false;
  bool finished_ = false;  // EOF received
};

sa_family_t family_of(const Address& address) { return address.is_v4() ? AF_INET : AF_INET6; }

Result<void, Error> TcpTransfer::listen() {
  const auto family = family_of(options_.address);
  auto socket = tcp_socket(options_.target, family);
  if (!socket) return Fail(socket.error());
  listener_ = *std::move(socket);
  io::SocketAddress address;
  socklen_t length = io::to_socket_address({options_.address, 0}, family, address);
  if (::bind(listener_.get(), &address.any, length) != 0 || ::listen(listener_.get(), 1) != 0 ||
      ::getsockname(listener_.get(), &address.any, &length) != 0)
    return Fail(io::system_error(errno, Errc::kInternal, "listen on " + options_.address.text()));
  endpoint_ = io::to_endpoint(address);
  return {};
}

Result<void, Error> TcpTransfer::connect() {
  const auto family = family_of(options_.address);
  auto socket = tcp_socket(options_.source, family);
  if (!socket) return Fail(socket.error());
  sender_ = *std::move(socket);
  const std::string& congestion = options_.congestion;
  if (!congestion.empty() &&
      ::setsockopt(sender_.get(), IPPROTO_TCP, TCP_CONGESTION, congestion.data(),
                   static_cast<socklen_t>(congestion.size())) != 0)
    return Fail(io::system_error(errno, Errc::kInternal, "TCP " + congestion));
  io::SocketAddress address;
  const socklen_t length = io::to_socket_address(endpoint_, family, address);
  if (::connect(sender_.get(), &address.any, length) != 0 && errno != EINPROGRESS)
    return Fail(io::system_error(errno, Errc::kUnreachable, "connect to " + endpoint_.text()));
  return {};
}

// Waits until one of the two sockets is ready.
Result<void, Error> TcpTransfer::wait() {
  std::array<pollfd, 3> watched = {{{receiver_ ? receiver_.get() : listener_.get(), POLLIN, 0},
                                    {all_sent_ ? -1 : sender_.get(), POLLOUT, 0},
                                    {options_.interrupt_fd, POLLIN, 0}}};
  const int timeout = static_cast<int>(std::chrono::milliseconds(kStallTimeout).count());
  const int ready = ::poll(watched.data(), watched.size(), timeout);
  if (watched[2].revents != 0) return Fail(Error{Errc::kCancelled, "interrupted", ""});
  if (ready == 0) {
    const auto code = started_ ? Errc::kTimeout : Errc::kUnreachable;
    return Fail(Error{code, "TCP to " + endpoint_.text() + ": timed out after 5 s", ""});
  }
  return {};
}

Result<void, Error> TcpTransfer::accept() {
  if (receiver_) return {};
  receiver_ = io::Fd(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (receiver_) started_ = Clock::now();
  return {};
}

// Checks whether the nonblocking connect failed. Reading SO_ERROR clears it.
Result<void, Error> TcpTransfer::check_connection() {
  int socket_error = 0;
  socklen_t length = sizeof socket_error;
  ::getsockopt(sender_.get(), SOL_SOCKET, SO_ERROR, &socket_error, &length);
  if (socket_error == 0) return {};
  return Fail(io::system_error(socket_error, Errc::kUnreachable, "TCP to " + endpoint_.text()));
}

Result<void, Error> TcpTransfer::send() {
  if (all_sent_) return {};
  if (!started_) return check_connection();
  if (Clock::now() >= *started_ + options_.duration) {
    // Half-close only: close() could reset the connection with data in flight.
    ::shutdown(sender_.get(), SHUT_WR);
    all_sent_ = true;
    return {};
  }
  const std::size_t offset = static_cast<std::size_t>(sent_ % kPatternBytes);
  const ssize_t size =
      ::send(sender_.get(), pattern_.data() + offset, kPatternBytes - offset, MSG_NOSIGNAL);
  if (size > 0) sent_ += static_cast<std::uint64_t>(size);
  if (size < 0 && errno != EAGAIN && errno != EINTR)
    return Fail(io::system_error(errno, Errc::kUnreachable, "TCP to " + endpoint_.text()));
  return {};
}

Result<void, Error> TcpTransfer::receive() {
  if (!receiver_) return {};
  const std::size_t offset = static_cast<std::size_t>(received_ % kPatternBytes);
  const std::size_t max_bytes = kPatternBytes - offset;
  const ssize_t size = ::recv(receiver_.get(), buffer_.data(), max_bytes, 0);
  if (size == 0) finished_ = true;
  if (size < 0 && errno != EAGAIN && errno != EINTR)
    return Fail(io::system_error(errno, Errc::kUnreachable, "TCP receive"));
  if (size <= 0) return {};
  if (std::memcmp(buffer_.data(), pattern_.data() + offset, static_cast<std::size_t>(size)) != 0)
    return Fail(Error{Errc::kInternal, "TCP: received data is corrupt", ""});
  received_ += static_cast<std::uint64_t>(size);
  last_received_ = Clock::now();
  return {};
}

Result<TransferResult, Error> TcpTransfer::operator()() {
  if (auto result = listen(); !result) return Fail(result.error());
  if (auto result = connect(); !result) return Fail(result.error());
  using Step = Result<void, Error> (TcpTransfer::*)();
  while (!finished_) {
    for (const Step step :
         {&TcpTransfer::wait, &TcpTransfer::accept, &TcpTransfer::send, &TcpTransfer::receive})
      if (auto result = (this->*step)(); !result) return Fail(result.error());
  }
  if (received_ == 0 || received_ != sent_)
    return Fail(Error{Errc::kInternal, "TCP: premature end of stream", ""});
  return TransferResult{received_,
                        std::chrono::duration<double>(last_received_ - *started_).count()};
}

}  // namespace

Result<TransferResult, Error> transfer(const TransferOptions& options) {
  return TcpTransfer(options)();
}

std::string format_bit_rate(double bits_per_second) {
  const double megabits = bits_per_second / 1e6;
  char text[64];
  if (megabits < 999.95)
    std::snprintf(text, sizeof text, "%.1f Mbit/s", megabits);
  else
    std::snprintf(text, sizeof text, "%.1f Gbit/s", megabits / 1e3);
  return text;
}

}  // namespace ginnel::demo

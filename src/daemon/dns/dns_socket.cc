#include "daemon/dns/dns_socket.h"

#include <sys/socket.h>

#include "base/reader.h"
#include "base/writer.h"
#include "io/udp_socket.h"

namespace ginnel::daemon {
namespace {

constexpr std::size_t kLengthBytes = 2;

std::optional<DnsSocket::Pending> as_pending(io::TcpStream::Status status) {
  if (status == io::TcpStream::Status::kOk) return std::nullopt;
  return status == io::TcpStream::Status::kWouldBlock ? DnsSocket::Pending::kIncomplete
                                                      : DnsSocket::Pending::kClosed;
}

}  // namespace

DnsSocket DnsSocket::connect(const Endpoint& server, dns::Transport transport) {
  const sa_family_t family = server.address.is_v4() ? AF_INET : AF_INET6;
  const int type = transport == dns::Transport::kTcp ? SOCK_STREAM : SOCK_DGRAM;
  io::Fd socket(::socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  io::SocketAddress to{};
  const socklen_t size = io::to_socket_address(server, family, to);
  (void)::connect(socket.get(), reinterpret_cast<const sockaddr*>(&to), size);
  return {io::TcpStream(std::move(socket), server), transport};
}

void DnsSocket::queue(ConstBytes message) {
  const bool is_tcp = transport_ == dns::Transport::kTcp;
  unsent_.resize(message.size() + (is_tcp ? kLengthBytes : 0));
  Writer w(unsent_);
  if (is_tcp) w.u16be(static_cast<std::uint16_t>(message.size()));
  w.put(message);
}

// Reads once, extending received_ to at most `size` bytes.
std::optional<DnsSocket::Pending> DnsSocket::read(std::size_t size) {
  ByteVector bytes(size - received_.size());
  const auto got = socket_.read(bytes);
  received_.insert(received_.end(), bytes.data(), bytes.data() + got.size);
  return as_pending(got.status);
}

Result<ByteVector, DnsSocket::Pending> DnsSocket::poll(std::size_t bytes_max) {
  while (!unsent_.empty()) {
    const auto sent = socket_.write(unsent_);
    if (const auto pending = as_pending(sent.status)) return Fail(*pending);
    unsent_ = to_vector(ConstBytes(unsent_).subspan(sent.size));
  }
  if (transport_ == dns::Transport::kUdp) {
    if (const auto pending = read(bytes_max)) return Fail(*pending);
    return std::exchange(received_, {});
  }
  for (;;) {
    const std::size_t length = received_.size() < kLengthBytes ? 0 : Reader(received_).u16be();
    if (length > bytes_max) return Fail(Pending::kClosed);
    if (received_.size() == kLengthBytes + length) break;
    if (const auto pending = read(kLengthBytes + length)) return Fail(*pending);
  }
  return to_vector(ConstBytes(std::exchange(received_, {})).subspan(kLengthBytes));
}

}  // namespace ginnel::daemon

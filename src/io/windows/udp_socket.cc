#include "io/udp_socket.h"

#include <algorithm>
#include <cstring>

#include "base/assert.h"
#include "io/sockets/native.h"

namespace ginnel::io {
namespace {

// SIO_UDP_CONNRESET and SIO_UDP_NETRESET. By default, an ICMP "port unreachable" or "time exceeded"
// makes the next receive fail, and hole punching provokes both.
constexpr DWORD kIcmpReports[] = {_WSAIOW(IOC_VENDOR, 12), _WSAIOW(IOC_VENDOR, 15)};

// One item of ancillary data.
struct PacketInfo {
  WSACMSGHDR header;
  union {
    IN6_PKTINFO v6;
    IN_PKTINFO v4;
  };
};

WSABUF to_buffer(ConstBytes bytes) {
  return {static_cast<ULONG>(bytes.size()), const_cast<char*>(as_string_view(bytes).data())};
}

LPFN_WSARECVMSG load_receive_function(int fd) {
  GUID id = WSAID_WSARECVMSG;
  LPFN_WSARECVMSG function = nullptr;
  DWORD size = 0;
  ::WSAIoctl(fd, SIO_GET_EXTENSION_FUNCTION_POINTER, &id, sizeof id, &function, sizeof function,
             &size, nullptr, nullptr);
  GINNEL_ASSERT(function != nullptr);
  return function;
}

// Returns the part of `info` that selects the source. IPv4 needs its own item on a dual-stack
// socket.
WSABUF write_source(const Outgoing& message, PacketInfo& info) {
  const bool v4 = message.to.address.is_v4();
  if (message.source.is_unspecified() || message.source.is_v4() != v4) return {};
  const std::size_t size = v4 ? sizeof info.v4 : sizeof info.v6;
  if (v4) {
    info.header = {WSA_CMSG_LEN(size), IPPROTO_IP, IP_PKTINFO};
    info.v4 = {to_in_addr(message.source), message.interface.value()};
  } else {
    info.header = {WSA_CMSG_LEN(size), IPPROTO_IPV6, IPV6_PKTINFO};
    info.v6 = {to_in6_addr(message.source), message.interface.value()};
  }
  return {static_cast<ULONG>(WSA_CMSG_SPACE(size)), reinterpret_cast<char*>(&info)};
}

Address read_destination(const PacketInfo& info) {
  const auto [size, level, type] = info.header;
  if (level == IPPROTO_IP && type == IP_PKTINFO) return to_address(info.v4.ipi_addr);
  if (level == IPPROTO_IPV6 && type == IPV6_PKTINFO) return to_address(info.v6.ipi6_addr);
  return {};
}

// Older systems lack `mtu_option`. With `df_option`, the kernel's path MTU estimate always applies.
void set_fragmentation(int fd, int level, int mtu_option, int df_option,
                       const UdpOptions& options) {
  const bool is_probing = !options.fragment && !options.obey_path_mtu;
  if (is_probing && set_option(fd, level, mtu_option, int{IP_PMTUDISC_PROBE})) return;
  set_option(fd, level, df_option, int{!options.fragment});
}

// Overrides a socket option until the end of the scope, unless `value` is 0.
class ScopedOption {
 public:
  ScopedOption(int fd, int level, int option, int value) : fd_(fd), level_(level), option_(option) {
    if (value != 0) previous_ = get_option(fd, level, option);
    if (previous_) set_option(fd, level, option, value);
  }
  ScopedOption(const ScopedOption&) = delete;
  ~ScopedOption() {
    if (previous_) set_option(fd_, level_, option_, *previous_);
  }

 private:
  int fd_, level_, option_;
  std::optional<int> previous_;
};

}  // namespace

NativeBatchPtr make_native_batch(std::size_t) { return {nullptr, nullptr}; }

// Windows does not distribute datagrams among the sockets of a port.
void UdpSocket::add_queues(const UdpOptions&) {}

void UdpSocket::set_options(const UdpOptions& options) {
  egress_ = options.egress;
  const auto requested =
      static_cast<int>(std::min<std::size_t>(options.receive_buffer_bytes, INT32_MAX));
  set_option(fd(), SOL_SOCKET, SO_RCVBUF, requested > 0 ? requested : options.buffer_bytes);
  set_option(fd(), SOL_SOCKET, SO_SNDBUF, options.buffer_bytes);
  set_option(fd(), SOL_SOCKET, SO_BROADCAST, int{options.broadcast});
  set_option(fd(), SOL_SOCKET, options.broadcast ? SO_REUSEADDR : SO_EXCLUSIVEADDRUSE, 1);
  if (family_ == AF_INET6) {
    // First, because an IPv6-only socket rejects the IPv4 options.
    set_option(fd(), IPPROTO_IPV6, IPV6_V6ONLY, int{options.bind.address != Address{}});
    set_option(fd(), IPPROTO_IPV6, IPV6_PKTINFO, 1);
    set_fragmentation(fd(), IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_DONTFRAG, options);
  }
  set_option(fd(), IPPROTO_IP, IP_PKTINFO, 1);
  set_fragmentation(fd(), IPPROTO_IP, IP_MTU_DISCOVER, IP_DONTFRAGMENT, options);
  for (const DWORD report : kIcmpReports) {
    BOOL enable = FALSE;
    DWORD size = 0;
    ::WSAIoctl(fd(), report, &enable, sizeof enable, nullptr, 0, &size, nullptr, nullptr);
  }
}

std::span<const Received> UdpSocket::receive(ReceiveBatch& batch) {
  static const LPFN_WSARECVMSG receive_message = load_receive_function(fd());
  batch.received_.clear();
  for (std::size_t i = 0; i < batch.slots_; ++i) {
    SocketAddress from{};
    std::array<PacketInfo, 2> control{};  // a dual-stack socket may report both forms
    WSABUF buffer = to_buffer(batch.slot(i));
    WSAMSG header{&from.any,
                  sizeof from,
                  &buffer,
                  1,
                  {sizeof control, reinterpret_cast<char*>(control.data())},
                  0};
    DWORD size = 0;
    if (receive_message(fd(), &header, &size, nullptr, nullptr) == 0) {
      batch.received_.push_back(
          {to_endpoint(from), read_destination(control[0]), batch.slot(i).first(size)});
      continue;
    }
    const int error_number = last_errno();
    if (error_number == EAGAIN) break;
    if (error_number == EMSGSIZE) ++truncated_;
  }
  return batch.received_;
}

bool UdpSocket::send_some(SendBatch& batch) { return send_by_segment(batch); }

int UdpSocket::send_one(Outgoing message) const {
  if (!steer(message)) return EHOSTUNREACH;
  if (family_ == AF_INET && !message.to.address.is_v4()) return EAFNOSUPPORT;
  SocketAddress to{};
  const socklen_t to_size = to_socket_address(message.to, family_, to);
  PacketInfo info{};
  WSABUF buffer = to_buffer(message.bytes);
  WSAMSG header{&to.any, to_size, &buffer, 1, write_source(message, info), 0};
  // Ancillary data cannot set the TTL.
  const ScopedOption ttl(fd(), IPPROTO_IP, IP_TTL, message.ttl);
  const ScopedOption hop_limit(fd(), IPPROTO_IPV6, IPV6_UNICAST_HOPS, message.ttl);
  DWORD sent = 0;
  return ::WSASendMsg(fd(), &header, 0, &sent, nullptr, nullptr) == 0 ? 0 : last_errno();
}

void UdpSocket::read_errors(const PortUnreachable&) const {}

std::uint32_t UdpSocket::drops() const { return 0; }

}  // namespace ginnel::io

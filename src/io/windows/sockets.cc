#include <algorithm>

#include "io/sockets/native.h"
#include "io/system_error.h"
#include "io/tcp.h"
#include "io/underlay.h"

namespace ginnel::io {
namespace {

// A non-blocking send() accepts a buffer of any size at once, which would defeat flow control.
constexpr std::size_t kTransferBytesMax = 256 << 10;

// TCP_INFO_v0 (Windows 10 1703), which MinGW does not declare.
struct TcpInfo {
  ULONG state, mss;
  ULONG64 connection_time_ms;
  BOOLEAN has_timestamps;
  ULONG rtt_us, min_rtt_us, bytes_in_flight, cwnd, send_window, receive_window, receive_buffer;
  ULONG64 bytes_out, bytes_in;
  ULONG bytes_reordered, bytes_retransmitted, fast_retransmits, duplicate_acks, timeouts;
  UCHAR syn_retransmits;
};
constexpr DWORD kGetTcpInfo = _WSAIORW(IOC_VENDOR, 39);

// A detached thread may be in a DNS lookup after its node has closed. Winsock is therefore never
// cleaned up, and FreeLibrary() must not unload this code.
void start_winsock() {
  [[maybe_unused]] static const int status = [] {
    HMODULE self = nullptr;
    ::GetModuleHandleExW(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN,
                         reinterpret_cast<LPCWSTR>(&start_winsock), &self);
    WSADATA data;
    return ::WSAStartup(MAKEWORD(2, 2), &data);
  }();
}

Fd adopt_socket(SOCKET socket, int type) {
  Fd fd(static_cast<int>(socket));
  u_long enable = 1;
  if (!fd || ::ioctlsocket(socket, FIONBIO, &enable) != 0) {
    last_errno();
    return {};
  }
  // Otherwise a peer's urgent byte would make select() report an exception forever.
  if (type == SOCK_STREAM) set_option(fd.get(), SOL_SOCKET, SO_OOBINLINE, 1);
  return fd;
}

int transfer_size(ConstBytes bytes) {
  return static_cast<int>(std::min(bytes.size(), kTransferBytesMax));
}

// Winsock reports ENOTCONN both during a connect and after its failure.
int check_transfer(int fd, int result) {
  if (result >= 0 || last_errno() != ENOTCONN) return result;
  const int error = get_option(fd, SOL_SOCKET, SO_ERROR).value_or(WSAENOTCONN);
  errno = error == 0 ? EAGAIN : errno_from_native(error);
  return result;
}

}  // namespace

Fd open_socket(sa_family_t family, int type) {
  start_winsock();
  constexpr DWORD kFlags = WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT;
  return adopt_socket(::WSASocketW(family, type, 0, nullptr, 0, kFlags), type);
}

Fd accept_socket(int listener, SocketAddress& peer) {
  socklen_t size = sizeof peer;
  Fd fd = adopt_socket(::accept(listener, &peer.any, &size), SOCK_STREAM);
  if (fd) ::SetHandleInformation(to_handle(fd.get()), HANDLE_FLAG_INHERIT, 0);
  return fd;
}

bool bind_socket(int fd, sa_family_t family, const Endpoint& local) {
  // Windows cannot bind to a group's address.
  if (local.address.is_v4() && IN_MULTICAST(local.address.v4_value())) {
    if (!bind_socket(fd, family, {Address::v4(0), local.port})) return false;
    set_option(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, ip_mreq{to_in_addr(local.address), {}});
    return true;
  }
  SocketAddress name{};
  const socklen_t size = to_socket_address(local, family, name);
  if (::bind(fd, &name.any, size) == 0) return true;
  // No port is privileged. This one is in exclusive use, or reserved by Hyper-V.
  if (last_errno() == EACCES) errno = EADDRINUSE;
  return false;
}

bool connect_socket(int fd, const SocketAddress& to, socklen_t size) {
  return ::connect(fd, &to.any, size) == 0 || last_errno() == EAGAIN;
}

std::ptrdiff_t receive_stream(int fd, Bytes out, int flags) {
  auto* const data = reinterpret_cast<char*>(out.data());
  return check_transfer(fd, ::recv(fd, data, transfer_size(out), flags));
}

std::ptrdiff_t send_stream(int fd, ConstBytes bytes) {
  return check_transfer(fd, ::send(fd, as_string_view(bytes).data(), transfer_size(bytes), 0));
}

void disable_nagle(int fd) { set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1); }

// By default, no other socket can bind the same address, only a more specific one.
// SO_EXCLUSIVEADDRUSE would block a restart until all accepted connections have ended.
void reserve_port(int) {}

// SO_REUSEADDR would let any user take over the port.
bool share_port(int) { return false; }

// See NetworkReader::can_select_uplinks().
bool bind_to_interface(int, InterfaceIndex) {
  errno = ENOSYS;
  return false;
}

std::optional<std::string> describe_port_owner(int, const Endpoint&) {
  return "another program or a reserved range (netsh int ip show excludedportrange)";
}

addrinfo* look_up_host(const std::string& host, const addrinfo& hints) {
  if (host.empty()) return nullptr;  // Windows would return this host's addresses
  start_winsock();
  addrinfo* found = nullptr;
  return ::getaddrinfo(host.c_str(), nullptr, &hints, &found) == 0 ? found : nullptr;
}

void mark_as_underlay(int) {}
std::uint32_t mark_of(int) { return 0; }

void TcpStream::set_user_timeout(Nanoseconds timeout) {
  constexpr int kMaxRetransmitTime = 5;  // TCP_MAXRT
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(timeout).count();
  set_option(fd(), IPPROTO_TCP, kMaxRetransmitTime, static_cast<int>(seconds));
}

// Windows has no such option for a single socket.
bool TcpStream::use_bbr() { return false; }

// Windows sizes the send buffer to the path by itself. Setting SO_SNDBUF would turn that off.
void TcpStream::limit_unsent(std::size_t) {}

TcpStream::Progress TcpStream::progress() const {
  DWORD version = 0;
  DWORD size = 0;
  TcpInfo info{};
  if (::WSAIoctl(fd(), kGetTcpInfo, &version, sizeof version, &info, sizeof info, &size, nullptr,
                 nullptr) != 0)
    return {};
  return {info.bytes_out - info.bytes_retransmitted - info.bytes_in_flight,
          std::chrono::microseconds(std::min(info.min_rtt_us, info.rtt_us))};
}

void TcpStream::shutdown_write() { ::shutdown(fd(), SD_SEND); }

}  // namespace ginnel::io

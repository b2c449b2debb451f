#include "runtime/api_server/tcp_user.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cstring>

#include "io/fd.h"

namespace ginnel::local_api {
namespace {

template <class Body>
struct DiagMessage {
  nlmsghdr header;
  Body body;
};

// `get` is getsockname or getpeername. Returns the address family, or 0 if it is not IP.
std::uint8_t read_socket_address(decltype(getsockname) get, int fd, __be16& port,
                                 __be32 (&address)[4]) {
  sockaddr_in6 v6{};
  socklen_t size = sizeof v6;
  if (get(fd, reinterpret_cast<sockaddr*>(&v6), &size) != 0) return 0;
  port = v6.sin6_port;  // same offset in both families
  if (v6.sin6_family == AF_INET6) {
    std::memcpy(address, &v6.sin6_addr, sizeof address);
    return AF_INET6;
  }
  sockaddr_in v4{};
  std::memcpy(&v4, &v6, sizeof v4);
  address[0] = v4.sin_addr.s_addr;
  return v4.sin_family == AF_INET ? AF_INET : 0;
}

std::optional<inet_diag_msg> query_sock_diag(const inet_diag_req_v2& query) {
  const DiagMessage<inet_diag_req_v2> request{{.nlmsg_len = sizeof request,
                                               .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                                               .nlmsg_flags = NLM_F_REQUEST},
                                              query};
  const io::Fd kernel(socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!kernel || send(kernel.get(), &request, sizeof request, 0) < 0) return std::nullopt;
  DiagMessage<inet_diag_msg> response{};
  const bool is_complete =
      recv(kernel.get(), &response, sizeof response, MSG_DONTWAIT) == sizeof response;
  if (!is_complete || response.header.nlmsg_type != SOCK_DIAG_BY_FAMILY) return std::nullopt;
  return response.body;
}

}  // namespace

std::optional<uid_t> tcp_peer_uid(int fd) {
  inet_diag_req_v2 query{.sdiag_protocol = IPPROTO_TCP, .idiag_states = ~0u};
  inet_diag_sockid& id = query.id;
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  query.sdiag_family = read_socket_address(getpeername, fd, id.idiag_sport, id.idiag_src);
  if (query.sdiag_family == 0) return std::nullopt;
  if (read_socket_address(getsockname, fd, id.idiag_dport, id.idiag_dst) == 0) return std::nullopt;
  const auto found = query_sock_diag(query);
  // Reject misleading results: the kernel reports a closed socket as owned by root, and returns the
  // listening socket if it finds no connection.
  if (!found || found->idiag_inode == 0 || found->idiag_state == TCP_LISTEN) return std::nullopt;
  return found->idiag_uid;
}

}  // namespace ginnel::local_api

#include "daemon/dns/dns_socket.h"

#include <sys/socket.h>

#include "daemon/host_network/firewall.h"
#include "io/sockets/socket_address.h"
#include "io/udp_socket.h"

namespace ginnel::daemon {

DnsSocket DnsSocket::connect(const Endpoint& server, dns::Transport transport) {
  const sa_family_t family = server.address.is_v4() ? AF_INET : AF_INET6;
  const int type = transport == dns::Transport::kTcp ? SOCK_STREAM : SOCK_DGRAM;
  io::Fd socket(::socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  // Fails without CAP_NET_ADMIN, but then nothing is redirected either.
  (void)::setsockopt(socket.get(), SOL_SOCKET, SO_MARK, &kForwardedQueryMark,
                     sizeof kForwardedQueryMark);
  io::SocketAddress to{};
  const socklen_t size = io::to_socket_address(server, family, to);
  (void)::connect(socket.get(), reinterpret_cast<const sockaddr*>(&to), size);
  return {io::TcpStream(std::move(socket), server), transport};
}

}  // namespace ginnel::daemon

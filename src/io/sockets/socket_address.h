// Converts between Endpoint and the kernel's sockaddr.
//
// Never allocates.
#pragma once
#include "base/address.h"

#ifdef _WIN32
#include "io/windows/win32.h"
#else
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#endif

namespace ginnel::io {

union SocketAddress {
  sockaddr any;
  sockaddr_in v4;
  sockaddr_in6 v6;
};

// Fills `out` for a socket of `family` and returns its length. IPv4 is mapped for AF_INET6. IPv6 is
// left as is for AF_INET, so the kernel fails with EAFNOSUPPORT.
socklen_t to_socket_address(const Endpoint& endpoint, sa_family_t family, SocketAddress& out);
// Returns a zero Endpoint for non-IP families.
Endpoint to_endpoint(const SocketAddress& address);

in_addr to_in_addr(const Address& address);  // requires IPv4
in6_addr to_in6_addr(const Address& address);
Address to_address(const in_addr& address);
Address to_address(const in6_addr& address);

}  // namespace ginnel::io

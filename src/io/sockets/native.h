// The calls in which Linux and Winsock differ. The rest of this directory is common to both.
// Failures set errno.
#pragma once
#include <cerrno>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "io/fd.h"
#include "io/network_state.h"
#include "io/sockets/socket_address.h"

namespace ginnel::io {

// Both return a non-blocking socket that child processes do not inherit.
Fd open_socket(sa_family_t family, int type);
Fd accept_socket(int listener, SocketAddress& peer);
bool bind_socket(int fd, sa_family_t family, const Endpoint& local);
// Returns true if the connection is established or in progress.
bool connect_socket(int fd, const SocketAddress& to, socklen_t size);
// Like recv() and send(). They fail with EAGAIN while connecting, and raise no signal.
std::ptrdiff_t receive_stream(int fd, Bytes out, int flags);
std::ptrdiff_t send_stream(int fd, ConstBytes bytes);

void disable_nagle(int fd);
// Before binding a listener: lingering connections do not block its port, and no other listener
// can take it.
void reserve_port(int fd);
// Lets the same user's sockets share the port. Returns false if the platform cannot.
bool share_port(int fd);
bool bind_to_interface(int fd, InterfaceIndex index);
// Describes the process whose socket of this type occupies `local`, if that is known.
std::optional<std::string> describe_port_owner(int type, const Endpoint& local);
// Like getaddrinfo(). Returns null on failure.
addrinfo* look_up_host(const std::string& host, const addrinfo& hints);

template <class Value>
bool set_option(int fd, int level, int option, const Value& value) {
  return ::setsockopt(fd, level, option, reinterpret_cast<const char*>(&value), sizeof value) == 0;
}

inline std::optional<int> get_option(int fd, int level, int option) {
  int value = 0;
  socklen_t size = sizeof value;
  if (::getsockopt(fd, level, option, reinterpret_cast<char*>(&value), &size) != 0) return {};
  return value;
}

// Returns a zero Endpoint on failure.
inline Endpoint local_endpoint(int fd) {
  SocketAddress name{};
  socklen_t size = sizeof name;
  return ::getsockname(fd, &name.any, &size) == 0 ? to_endpoint(name) : Endpoint();
}

inline sa_family_t socket_family(const Endpoint& endpoint) {
  return endpoint.address.is_v4() ? AF_INET : AF_INET6;
}

// Starts connecting a socket of the endpoint's family.
inline bool connect_socket(int fd, const Endpoint& to) {
  SocketAddress name{};
  const socklen_t size = to_socket_address(to, socket_family(to), name);
  return connect_socket(fd, name, size);
}

}  // namespace ginnel::io

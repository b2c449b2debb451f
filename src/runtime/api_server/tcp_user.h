// Looks up the local user at the other end of a TCP connection, using sock_diag(7).
#pragma once
#include <sys/types.h>

#include <optional>

namespace ginnel::local_api {

// Returns nullopt if `fd` is not TCP, the peer is remote or closed, or the query fails.
std::optional<uid_t> tcp_peer_uid(int fd);

}  // namespace ginnel::local_api

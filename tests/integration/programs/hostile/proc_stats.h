// Reads another process's UDP socket and memory statistics from /proc.
#pragma once
#include <sys/types.h>

#include <cstdint>
#include <optional>

namespace ginnel::hostile {

struct SocketState {
  std::uint64_t queued_bytes = 0;  // receive queue
  std::uint64_t dropped = 0;       // receive buffer overflows
};
// Sums over the sockets bound to `port` in /proc/net/udp and /proc/net/udp6.
std::optional<SocketState> socket_state(std::uint16_t port);

// Returns the anonymous part of the RSS, or 0 if the process does not exist.
std::uint64_t resident_bytes(pid_t pid);

}  // namespace ginnel::hostile

// Finds the process bound to a port. port_owner() scans /proc/*/fd, so use it only for error
// messages.
#pragma once
#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "base/address.h"

namespace ginnel::io {

enum class Transport : std::uint8_t { kUdp, kTcp };

struct PortOwner {
  pid_t pid = 0;
  std::string program;  // comm name, at most 15 characters

  std::string text() const;
};

// Returns the process whose socket conflicts with binding `local`, or nullopt if none is visible to
// this user.
std::optional<PortOwner> port_owner(Transport transport, const Endpoint& local);
// Whether a socket of any user conflicts with binding `local`. Scans no processes.
bool is_port_bound(Transport transport, const Endpoint& local);
// The ports of all TCP listeners, except those on loopback addresses.
std::set<std::uint16_t> exposed_tcp_ports();

}  // namespace ginnel::io

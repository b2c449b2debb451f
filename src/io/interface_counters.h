// The kernel's byte counters of the host's interfaces. They cover every program and protocol, and
// start when the interface is created. Thread-safe.
#pragma once
#include <cstdint>
#include <map>
#include <string>

namespace ginnel::io {

struct InterfaceCounters {
  std::uint64_t rx_bytes = 0;
  std::uint64_t tx_bytes = 0;
};

// By interface name. Empty on Windows, or if /proc is unavailable.
std::map<std::string, InterfaceCounters> read_interface_counters();

}  // namespace ginnel::io

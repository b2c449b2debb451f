#include "proc_stats.h"

#include <unistd.h>

#include <fstream>
#include <sstream>
#include <string>

namespace ginnel::hostile {

// Columns per proc(5): sl, local, remote, state, tx_queue:rx_queue, …, drops. Ports and queue sizes
// are hexadecimal.
std::optional<SocketState> socket_state(std::uint16_t port) {
  std::optional<SocketState> total;
  for (const char* table : {"/proc/net/udp", "/proc/net/udp6"}) {
    std::ifstream in(table);
    std::string line;
    std::getline(in, line);
    while (std::getline(in, line)) {
      std::istringstream fields(line);
      std::string slot, local, remote, state, queues, field, last;
      fields >> slot >> local >> remote >> state >> queues;
      const auto colon = local.rfind(':');
      if (colon == std::string::npos || std::stoul(local.substr(colon + 1), nullptr, 16) != port) {
        continue;
      }
      while (fields >> field) last = field;
      if (!total) total.emplace();
      total->queued_bytes += std::stoull(queues.substr(queues.find(':') + 1), nullptr, 16);
      total->dropped += std::stoull(last);
    }
  }
  return total;
}

std::uint64_t resident_bytes(pid_t pid) {
  std::ifstream in("/proc/" + std::to_string(pid) + "/statm");
  std::uint64_t size = 0, resident = 0, shared = 0;
  in >> size >> resident >> shared;
  return (resident - shared) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace ginnel::hostile

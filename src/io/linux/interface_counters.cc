// Netlink has these counters too, but its requests wait for the RTNL lock, which another process
// can hold for long.
#include "io/interface_counters.h"

#include <fstream>
#include <sstream>

namespace ginnel::io {

// Each line is "NAME:", eight numbers for receiving and eight for sending, of which the bytes come
// first (proc_pid_net(5)). The headings have no colon.
std::map<std::string, InterfaceCounters> read_interface_counters() {
  std::map<std::string, InterfaceCounters> out;
  std::ifstream in("/proc/thread-self/net/dev");
  for (std::string line; std::getline(in, line);) {
    std::istringstream fields(line);
    std::string name;
    InterfaceCounters counters;
    std::getline(fields >> std::ws, name, ':') >> counters.rx_bytes;
    for (int column = 0; column < 8; ++column) fields >> counters.tx_bytes;
    if (fields) out[name] = counters;
  }
  return out;
}

}  // namespace ginnel::io

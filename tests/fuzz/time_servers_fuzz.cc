#include <cstdint>

#include "base/assert.h"
#include "daemon/host_network/time_servers.h"

// Each name becomes a firewall rule, so there must be few, and each must be a host name.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ginnel;
  const auto names = daemon::parse_time_servers(std::string(data, data + size));
  GINNEL_ASSERT(names.size() <= daemon::kTimeServersMax);
  for (const std::string& name : names)
    GINNEL_ASSERT(!name.empty() && name.find_first_of(" \n\";{}") == std::string::npos);
  return 0;
}

// Finds the host's uplinks, and the rules that steer packets through each of them.
#pragma once
#include "config/config.h"
#include "io/egress.h"
#include "proto/path/uplink.h"
#include "runtime/engine/host_network.h"

namespace ginnel::runtime {

struct HostUplinks {
  std::vector<path::Uplink> usable;           // in the order of the host's preference
  std::map<std::string, std::string> unused;  // the reason, by interface name
  io::EgressRules rules;
};

struct UplinkOptions {
  config::Config::Uplinks settings;
  Address bound{};         // the address of the node's socket
  std::uint32_t mark = 0;  // and its fwmark
};

// Asks the kernel for each route, so that policy routing applies. Errors: kInternal.
Result<HostUplinks, Error> find_uplinks(const HostNetwork& network, const UplinkOptions& options);

bool is_excluded(const config::Config::Uplinks& settings, std::string_view interface);

}  // namespace ginnel::runtime

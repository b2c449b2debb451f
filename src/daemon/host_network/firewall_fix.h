// Suggests commands that let the tunnel's packets through the host's own firewall.
#pragma once
#include "daemon/host_network/nftables.h"

namespace ginnel::daemon {

// Returns a shell command line. With kForward, it allows forwarding to and from `device`. With
// kInput, it allows queries to the DNS forwarder.
std::string firewall_fix(NftHook hook, const std::string& device, bool is_v4);

}  // namespace ginnel::daemon

// Names the host's own firewalls, and suggests commands that let the tunnel's packets through them.
#pragma once
#include "daemon/host_network/nftables.h"

namespace ginnel::daemon {

// What tun.open_firewall does for some traffic.
enum class OpenFirewall : std::uint8_t {
  kOn,
  kOff,       // but it would cover the traffic
  kNoEffect,  // it does not cover the traffic, or iptables fails
};

// Returns a shell command line. With kForward, it allows forwarding to and from `device`. With
// kInput, it allows queries to the DNS forwarder.
std::string firewall_fix(NftHook hook, const std::string& device, bool is_v4, OpenFirewall setting);

// Names the active firewalls, and says what lets the traffic of `device` through each. Empty if
// there is none. Without root, it finds only ufw.
std::string describe_firewalls(const std::string& device, bool opens_firewall);

}  // namespace ginnel::daemon

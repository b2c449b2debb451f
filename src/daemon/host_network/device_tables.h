// The nftables tables that belong to a TUN device. They are named after it, and end with it.
#pragma once
#include <string>

#include "daemon/host_network/nftables.h"
#include "io/network_state.h"

namespace ginnel::daemon {

inline NftTable main_table_of(const std::string& device) { return NftTable(device + "_main"); }
inline NftTable dns_table_of(const std::string& device) { return NftTable(device + "_dns"); }
inline NftTable bridge_table_of(const std::string& device) {
  return NftTable(device + "_bridge", "bridge");
}

// The alias of a device that outlives its daemon. The node's state directory follows.
inline constexpr std::string_view kDeviceAliasPrefix = "ginnel node in ";
inline bool is_node_device(const io::Interface& link) {
  return link.kind == "tun" && link.alias.starts_with(kDeviceAliasPrefix);
}

// Deletes the tables and iptables rules of the devices that no node has, such as those from a saved
// ruleset. Best effort.
void remove_orphaned_tables();

}  // namespace ginnel::daemon

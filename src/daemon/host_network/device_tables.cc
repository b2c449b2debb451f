#include "daemon/host_network/device_tables.h"

#include <algorithm>

#include "daemon/host_network/iptables.h"
#include "io/linux/netlink.h"

namespace ginnel::daemon {

void remove_orphaned_tables() {
  const std::vector<std::string> tables = nft_table_names();
  const auto netlink = io::Netlink::open();
  if (!netlink) return;
  const auto links = (*netlink)->interfaces();
  if (!links) return;
  const auto is_orphaned = [&](const std::string& device) {
    const auto link = std::ranges::find(*links, device, &io::Interface::name);
    return link == links->end() || (!link->lower_up && !is_node_device(*link));
  };
  for (const std::string& name : tables) {
    const std::string device = name.substr(0, name.find('_'));
    if (!device.starts_with("ginnel") || device == "ginnel" || !is_orphaned(device)) continue;
    NftTable bridge = bridge_table_of(device);
    (void)(name == bridge.name() ? bridge : NftTable(name)).load("");
  }
  remove_iptables_rules(is_orphaned);
}

}  // namespace ginnel::daemon

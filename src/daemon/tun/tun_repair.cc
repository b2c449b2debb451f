#include "daemon/tun/tun_repair.h"

#include <algorithm>

#include "daemon/host_network/device_drift.h"

namespace ginnel::daemon {
namespace {

constexpr std::uint8_t kHostPrefixBits = 128;

DeviceSetup desired_setup(const TunLink& tun) {
  const io::TunSetup setup = tun.setup();
  const bool v6 = io::has_ipv6(tun.device().name());
  DeviceSetup out{.index = tun.device().index(), .mtu_bytes = setup.mtu_bytes};
  for (const io::InterfaceAddress& entry : setup.addresses) {
    if (!v6 && !entry.address.is_v4()) continue;
    out.addresses.push_back(entry);
    // Also track the address's subnet route. The kernel adds it with the address, but it can be
    // deleted independently.
    if (entry.length < kHostPrefixBits)
      out.routes.push_back(Prefix::make(entry.address, entry.length));
  }
  for (const io::Route& route : setup.routes) {
    if (v6 || route.target.address.is_v4()) out.routes.push_back(route.target);
  }
  return out;
}

DeviceDrift tun_drift(const TunLink& tun, const runtime::HostNetwork& network) {
  return find_drift(desired_setup(tun), {network.interfaces, network.addresses, network.routes});
}

// Adding an address also adds its route, so re-read the routes before adding the missing ones.
Result<void, Error> restore_device(const TunLink& tun) {
  auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  if (auto done = tun.device().configure(**netlink, tun.setup()); !done) return done;
  const auto network = runtime::read_host_network();
  if (!network) return Fail(network.error());
  for (const Prefix& route : tun_drift(tun, *network).routes) {
    const auto added = (*netlink)->add_route(
        {.target = route, .index = tun.device().index(), .initial_cwnd = io::kTunInitialCwnd});
    if (!added) return added;
  }
  return {};
}

}  // namespace

Repair repair_device(const TunLink& tun, const runtime::HostNetwork& cached) {
  if (!tun_drift(tun, cached).any()) return {};
  Repair out{tun_drift(tun, runtime::read_host_network().value_or(cached)).text};
  if (out.drift.empty()) return out;
  if (const auto done = restore_device(tun); !done) out.failure = done.error();
  return out;
}

}  // namespace ginnel::daemon

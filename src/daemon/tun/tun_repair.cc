#include "daemon/tun/tun_repair.h"

#include <algorithm>

namespace ginnel::daemon {
namespace {

bool is_supported(const TunLink& tun, const Address& address) {
  return address.is_v4() || tun.has_ipv6();
}

// The kernel adds the route to an address's subnet, but it can be deleted independently.
std::vector<Prefix> missing_routes(const TunLink& tun, const runtime::HostNetwork& actual) {
  const io::TunSetup setup = tun.setup();
  std::vector<Prefix> out;
  for (const auto& own : setup.addresses) out.push_back(Prefix::make(own.address, own.length));
  for (const io::Route& route : setup.routes) out.push_back(route.target);
  std::erase_if(out, [&](const Prefix& range) { return !is_supported(tun, range.address); });
  for (const io::Route& route : actual.routes) {
    if (route.index == tun.device().index() && route.is_unicast()) std::erase(out, route.target);
  }
  return out;
}

// Describes the first difference, which may have caused others. Empty if there is none.
std::string find_drift(const TunLink& tun, const runtime::HostNetwork& actual) {
  const io::TunSetup setup = tun.setup();
  const auto link =
      std::ranges::find(actual.interfaces, tun.device().index(), &io::Interface::index);
  if (link == actual.interfaces.end()) return "";  // the daemon is about to restart
  if (!link->up) return "the link was set down";
  if (link->mtu_bytes != setup.mtu_bytes)
    return "the MTU was changed to " + std::to_string(link->mtu_bytes);
  for (const io::InterfaceAddress& own : setup.addresses) {
    const auto is_same = [&](const io::InterfaceAddress& other) {
      return other.index == link->index && other.address == own.address;
    };
    if (is_supported(tun, own.address) && std::ranges::none_of(actual.addresses, is_same))
      return "address " + own.address.text() + " was removed";
  }
  const std::vector<Prefix> routes = missing_routes(tun, actual);
  return routes.empty() ? "" : "route " + routes.front().text() + " was removed";
}

// Adding an address also adds its route, so re-read the routes before adding the missing ones.
Result<void, Error> restore_device(const TunLink& tun) {
  auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  if (auto done = tun.device().configure(**netlink, tun.setup()); !done) return done;
  const auto network = runtime::read_host_network();
  if (!network) return Fail(network.error());
  for (const Prefix& route : missing_routes(tun, *network)) {
    const auto added = (*netlink)->add_route(
        {.target = route, .index = tun.device().index(), .initial_cwnd = io::kTunInitialCwnd});
    if (!added) return added;
  }
  return {};
}

}  // namespace

Repair repair_device(const TunLink& tun, const runtime::HostNetwork& cached) {
  if (find_drift(tun, cached).empty()) return {};
  Repair out{find_drift(tun, runtime::read_host_network().value_or(cached))};
  if (out.drift.empty()) return out;
  if (const auto done = restore_device(tun); !done) out.failure = done.error();
  return out;
}

}  // namespace ginnel::daemon

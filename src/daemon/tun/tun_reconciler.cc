#include "daemon/tun/tun_reconciler.h"

#include <algorithm>

#include "daemon/host_network/device_drift.h"
#include "io/clock.h"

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

}  // namespace

TunReconciler::TunReconciler(io::EventLoop& loop, const TunLink& tun, Notify notify)
    : loop_(loop),
      tun_(tun),
      notify_(std::move(notify)),
      reconciler_("the TUN device " + tun.device().name()) {
  alarm_ = loop_.add_alarm([this] {
    if (const auto network = runtime::read_host_network()) reconcile(*network);
  });
}

void TunReconciler::reconcile(const runtime::HostNetwork& network) {
  const Instant now = io::now();
  const DeviceDrift drift = tun_drift(tun_, network);
  if (!drift.any()) {
    reconciler_.handle_intact(now);
  } else if (reconciler_.handle_drift(now, drift.text)) {
    reconciler_.handle_restore(now, restore());
  }
  while (const auto notice = reconciler_.poll_notice()) notify_(*notice);
  loop_.set(alarm_, reconciler_.next_timeout());
}

// Adding an address also adds its route, so re-read the routes before adding the missing ones.
Result<void, Error> TunReconciler::restore() const {
  auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  if (auto done = tun_.device().configure(**netlink, tun_.setup()); !done) return done;
  const auto network = runtime::read_host_network();
  if (!network) return Fail(network.error());
  for (const Prefix& route : tun_drift(tun_, *network).routes) {
    const auto added = (*netlink)->add_route(
        {.target = route, .index = tun_.device().index(), .initial_cwnd = io::kTunInitialCwnd});
    if (!added) return added;
  }
  return {};
}

}  // namespace ginnel::daemon

#include "daemon/device_upkeep.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "daemon/host_network/device_loss.h"
#include "io/clock.h"

namespace ginnel::runtime {
namespace {

constexpr std::uint8_t kWholeAddress = 128;

DeviceSetup wanted_of(const TunLink& tun) {
  const io::TunSetup setup = tun.setup();
  const bool v6 = io::has_ipv6(tun.device().name());
  DeviceSetup out{.index = tun.device().index(), .mtu_bytes = setup.mtu_bytes};
  for (const io::InterfaceAddress& entry : setup.addresses) {
    if (!v6 && !entry.address.is_v4()) continue;
    out.addresses.push_back(entry);
    // The kernel creates this route together with the address, but anybody can remove the route
    // alone.
    if (entry.length < kWholeAddress)
      out.routes.push_back(Prefix::make(entry.address, entry.length));
  }
  for (const io::Route& route : setup.routes) {
    if (v6 || route.target.address.is_v4()) out.routes.push_back(route.target);
  }
  return out;
}

DeviceLoss loss_of(const TunLink& tun, const HostNetwork& network) {
  return find_loss(wanted_of(tun), {network.interfaces, network.addresses, network.routes});
}

}  // namespace

DeviceUpkeep::DeviceUpkeep(io::EventLoop& loop, const TunLink& tun, Tell tell)
    : loop_(loop),
      tun_(tun),
      tell_(std::move(tell)),
      upkeep_("the TUN device " + tun.device().name()) {
  alarm_ = loop_.add_alarm([this] {
    if (const auto network = read_host_network()) look(*network);
  });
}

void DeviceUpkeep::look(const HostNetwork& network) {
  const Instant now = io::now();
  const DeviceLoss loss = loss_of(tun_, network);
  if (!loss.any()) {
    upkeep_.handle_intact(now);
  } else if (upkeep_.handle_loss(now, loss.text)) {
    if (const auto done = put_back(); !done)
      spdlog::warn("the TUN device: {} [{}]", done.error().text, code_name(done.error().code));
  }
  while (const auto news = upkeep_.poll_news()) tell_(*news);
  loop_.set(alarm_, upkeep_.next_timeout());
}

// Adding an address also adds its route. So a route that is still missing after that was removed
// alone.
Result<void, Error> DeviceUpkeep::put_back() const {
  auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  if (auto done = tun_.device().configure(**netlink, tun_.setup()); !done) return done;
  const auto network = read_host_network();
  if (!network) return Fail(network.error());
  for (const Prefix& route : loss_of(tun_, *network).routes) {
    const auto added = (*netlink)->add_route({.target = route, .index = tun_.device().index()});
    if (!added) return added;
  }
  return {};
}

}  // namespace ginnel::runtime

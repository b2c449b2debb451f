#include "daemon/tun/tun_link.h"

#include <algorithm>

#include "io/linux/netlink.h"

namespace ginnel::daemon {
namespace {

// fd00::/8 plus a 40-bit network ID.
constexpr std::uint8_t kOverlayV6Length = 48;

Prefix range_of(const TunLinkOptions& options, const Address& address) {
  return Prefix::make(address, address.is_v4() ? options.overlay_v4.length : kOverlayV6Length);
}

// Routes not already implied by the device's addresses.
std::vector<Prefix> extra_routes(const TunLinkOptions& options,
                                 const std::vector<Address>& addresses) {
  std::vector<Prefix> out;
  for (const Prefix& route : options.routes) {
    const bool covered = std::ranges::any_of(addresses, [&](const Address& address) {
      const Prefix range = range_of(options, address);
      return range.length <= route.length && range.contains(route.address);
    });
    if (!covered) out.push_back(route);
  }
  return out;
}

// A device that the operator created, or a kernel without IFF_MULTI_QUEUE, allows only one queue.
Result<std::unique_ptr<io::Tun>, Error> open_queues(const io::TunOptions& options) {
  auto tun = io::Tun::open(options);
  if (!tun && options.queues > 1) return io::Tun::open({.name = options.name});
  return tun;
}

// Prefers `name`, falling back to any free name.
Result<std::unique_ptr<io::Tun>, Error> open_device(const std::string& name, std::size_t queues) {
  if (!name.empty()) {
    if (auto tun = open_queues({.name = name, .queues = queues})) return tun;
  }
  return open_queues({.queues = queues});
}

}  // namespace

io::TunSetup TunLinkOptions::setup_for(const std::vector<Address>& own) const {
  io::TunSetup out;
  out.mtu_bytes = mtu_bytes;
  for (const Address& address : own)
    out.addresses.push_back({.address = address, .length = range_of(*this, address).length});
  for (const Prefix& route : extra_routes(*this, own)) out.routes.push_back({.target = route});
  return out;
}

void TunLink::skip_conflicting_ranges(const runtime::HostNetwork& network) {
  std::span<const io::InterfaceAddress> trusted;
  if (options_.yields_to_lan) trusted = network.addresses;
  for (const Prefix& range : extra_routes(options_, addresses_)) {
    const auto conflict =
        io::find_range_conflict(range, network.interfaces, trusted, network.routes, tun_->index());
    if (!conflict) continue;
    std::erase(options_.routes, range);
    skipped_ranges_.emplace_back(Errc::kAddressInUse,
                                 "a WireGuard client is unreachable: this host uses " +
                                     conflict->range.text() + " on " + conflict->interface +
                                     ", which overlaps " + range.text(),
                                 "change allowed_ips for that [[wireguard.peer]]");
  }
}

// Removes what an earlier daemon has left on the device, unless this one needs it too.
Result<void, Error> TunLink::remove_stale(io::Netlink& netlink,
                                          const runtime::HostNetwork& network) const {
  for (const io::Route& route : network.routes) {
    const bool is_own = route.index == tun_->index() && route.table == io::kMainTable &&
                        route.protocol == io::kGinnelProtocol;
    const auto is_its_range = [&](const Address& own) {
      return range_of(options_, own) == route.target;
    };
    if (!is_own || std::ranges::contains(options_.routes, route.target) ||
        std::ranges::any_of(addresses_, is_its_range))
      continue;
    if (auto done = netlink.remove_route(route); !done) return done;
  }
  // The firewall is about to stop protecting the other addresses.
  for (const io::InterfaceAddress& own : network.addresses) {
    if (own.index != tun_->index() || std::ranges::contains(addresses_, own.address)) continue;
    if (auto done = netlink.remove_address(own); !done) return done;
  }
  return {};
}

Result<std::unique_ptr<TunLink>, Error> TunLink::open(const TunLinkOptions& options) {
  auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  const auto network = runtime::read_host_network();
  if (!network) return Fail(network.error());
  std::unique_ptr<TunLink> out(new TunLink(options));
  if (auto done = out->attach(network->interfaces); !done) return Fail(done.error());
  out->skip_conflicting_ranges(*network);
  if (out->is_persistent()) {
    if (auto done = out->remove_stale(**netlink, *network); !done) return Fail(done.error());
  }
  const io::TunSetup link_only{.mtu_bytes = options.mtu_bytes};
  if (auto done = out->tun_->configure(**netlink, link_only); !done) return Fail(done.error());
  return out;
}

Result<void, Error> TunLink::attach(const std::vector<io::Interface>& interfaces) {
  auto& persistence = options_.persistence;
  if (persistence) tun_ = persistence->reattach(options_.queues);
  if (tun_) {
    (void)persistence->adopt(*tun_);  // the user may have changed
    return {};
  }
  // Since a reboot, the name may belong to another node.
  const auto named = std::ranges::find(interfaces, options_.name, &io::Interface::name);
  const bool exists = named != interfaces.end();
  const bool is_taken = exists && PersistentDevice::is_detached(*named);
  auto tun = open_device(is_taken ? "" : options_.name, options_.queues);
  if (!tun) return Fail(tun.error());
  tun_ = *std::move(tun);
  if (exists && named->index == tun_->index()) persistence.reset();  // the operator manages it
  if (persistence && !persistence->adopt(*tun_)) persistence.reset();
  return {};
}

Result<void, Error> TunLink::activate() {
  auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  is_active_ = true;
  return tun_->configure(**netlink, setup());
}

// New addresses are added before the old ones are removed, so that the range always has a route.
Result<void, Error> TunLink::change_addresses(const std::vector<Address>& addresses) {
  auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  if (auto done = tun_->configure(**netlink, options_.setup_for(addresses)); !done) return done;
  for (const Address& address : std::exchange(addresses_, addresses)) {
    if (std::ranges::count(addresses, address) > 0) continue;
    (void)(*netlink)->remove_address(
        {.index = tun_->index(), .address = address, .length = range_of(options_, address).length});
  }
  tun_->raise_initial_cwnd(**netlink);
  return {};
}

}  // namespace ginnel::daemon

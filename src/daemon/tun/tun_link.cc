#include "daemon/tun/tun_link.h"

#include <spdlog/spdlog.h>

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

Error range_conflict_error(const Prefix& range, const std::string& consequence,
                           const io::RangeConflict& conflict, const std::string& hint) {
  return {Errc::kAddressInUse,
          consequence + ": this host uses " + conflict.range.text() + " on " + conflict.interface +
              ", which overlaps " + range.text(),
          hint};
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

std::vector<Address> TunLink::reachable(std::vector<Address> addresses) const {
  if (!has_ipv4_) std::erase_if(addresses, [](const Address& a) { return a.is_v4(); });
  return addresses;
}

void TunLink::skip_conflicting_ranges(const runtime::HostNetwork& network) {
  std::span<const io::InterfaceAddress> trusted;
  if (options_.yields_to_lan) trusted = network.addresses;
  const auto conflict_for = [&](const Prefix& range) {
    return io::find_range_conflict(range, network.interfaces, trusted, network.routes);
  };
  if (const auto conflict = conflict_for(options_.overlay_v4)) {
    has_ipv4_ = false;
    skipped_ranges_.push_back(
        range_conflict_error(options_.overlay_v4, "the overlay is IPv6-only", *conflict,
                             "free up the range, or create the network with a different --cidr"));
  }
  for (const Prefix& range : extra_routes(options_, addresses_)) {
    const auto conflict = conflict_for(range);
    if (!conflict) continue;
    std::erase(options_.routes, range);
    skipped_ranges_.push_back(
        range_conflict_error(range, "a WireGuard client is unreachable", *conflict,
                             "change allowed_ips for that [[wireguard.peer]]"));
  }
}

io::TunSetup TunLink::setup_for(const std::vector<Address>& addresses) const {
  io::TunSetup out;
  out.mtu_bytes = options_.mtu_bytes;
  for (const Address& address : reachable(addresses)) {
    out.addresses.push_back({.address = address, .length = range_of(options_, address).length});
  }
  for (const Prefix& route : extra_routes(options_, addresses))
    out.routes.push_back({.target = route});
  return out;
}

Result<std::unique_ptr<TunLink>, Error> TunLink::open(const TunLinkOptions& options) {
  auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  auto network = runtime::read_host_network();
  if (!network) return Fail(network.error());
  for (const io::Interface& link : network->interfaces) {
    if (!PersistentDevice::is_detached(link)) continue;
    const auto is_on_link = [&](const auto& entry) { return entry.index == link.index; };
    std::erase_if(network->addresses, is_on_link);
    std::erase_if(network->routes, is_on_link);
  }
  std::unique_ptr<TunLink> out(new TunLink(options));
  out->skip_conflicting_ranges(*network);
  if (auto done = out->attach(network->interfaces); !done) return Fail(done.error());
  if (out->is_persistent()) {
    // The firewall is about to stop protecting the other addresses.
    const auto done =
        remove_addresses(**netlink, out->tun_->index(), out->reachable(options.addresses));
    if (!done) return Fail(done.error());
  }
  if (!out->has_ipv4_ && !io::has_ipv6(out->tun_->name()))
    return Fail(out->skipped_ranges_.front());
  const io::TunSetup link_only{.mtu_bytes = options.mtu_bytes};
  if (auto done = out->tun_->configure(**netlink, link_only); !done) return Fail(done.error());
  return out;
}

TunLink::~TunLink() {
  if (!tun_ || !options_.persistence) return;
  tun_.reset();
  (void)options_.persistence->release(DeviceRemoval::kNever);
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
  if (persistence && !persistence->adopt(*tun_)) {
    spdlog::info("{} will not survive a restart, which requires a writable /proc/sys/net",
                 tun_->name());
    persistence.reset();
  }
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
  if (auto done = tun_->configure(**netlink, setup_for(addresses)); !done) return done;
  for (const Address& address : reachable(std::exchange(addresses_, addresses))) {
    if (std::ranges::count(addresses, address) > 0) continue;
    (void)(*netlink)->remove_address(
        {.index = tun_->index(), .address = address, .length = range_of(options_, address).length});
  }
  tun_->raise_initial_cwnd(**netlink);
  return {};
}

}  // namespace ginnel::daemon

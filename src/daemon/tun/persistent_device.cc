#include "daemon/tun/persistent_device.h"

#include <spdlog/spdlog.h>

#include "base/problems.h"
#include "daemon/host_network/host_journal.h"

namespace ginnel::daemon {
namespace {

constexpr std::string_view kAliasPrefix = "ginnel node in ";
constexpr std::size_t kAliasPathBytesMax = 230;  // an alias has at most 255 bytes

// Describes something that would be deleted with the device, or returns an empty string.
std::string find_dependent(io::InterfaceIndex device, std::span<const io::Interface> interfaces,
                           std::span<const io::Route> routes) {
  for (const io::Interface& link : interfaces) {
    if (link.lower == device) return link.name;
  }
  for (const io::Route& route : routes) {
    if (route.index == device && route.protocol != io::kKernelProtocol &&
        route.protocol != io::kGinnelProtocol)
      return "the route to " + route.target.text();
  }
  return "";
}

}  // namespace

Result<void, Error> remove_addresses(io::Netlink& netlink, io::InterfaceIndex device,
                                     const std::vector<Address>& except) {
  const auto addresses = netlink.addresses();
  if (!addresses) return Fail(addresses.error());
  for (const io::InterfaceAddress& own : *addresses) {
    if (own.index != device || std::ranges::count(except, own.address) > 0) continue;
    if (auto done = netlink.remove_address(own); !done) return done;
  }
  return {};
}

PersistentDevice::PersistentDevice(const std::filesystem::path& state_directory) {
  std::error_code ignored;
  const std::string path = weakly_canonical(absolute(state_directory, ignored), ignored);
  alias_ = std::string(kAliasPrefix) +
           path.substr(path.size() - std::min(path.size(), kAliasPathBytesMax));
}

bool PersistentDevice::is_detached(const io::Interface& link) {
  return link.kind == "tun" && !link.lower_up && link.alias.starts_with(kAliasPrefix);
}

std::optional<io::Interface> PersistentDevice::find() const {
  const auto netlink = io::Netlink::open();
  if (!netlink) return std::nullopt;
  const auto interfaces = (*netlink)->interfaces();
  if (!interfaces) return std::nullopt;
  for (const io::Interface& link : *interfaces) {
    if (link.alias == alias_ && is_detached(link)) return link;
  }
  return std::nullopt;
}

// Whether a device supports several queues is fixed when it is created.
std::unique_ptr<io::Tun> PersistentDevice::reattach(std::size_t queues) const {
  const auto link = find();
  if (!link) return nullptr;
  (void)release(DeviceRemoval::kNever);
  if (auto tun = io::Tun::open({.name = link->name, .queues = queues, .rejoin = true}))
    return *std::move(tun);
  if (queues > 1) {
    const auto removed = release(DeviceRemoval::kIfUnused);
    if (removed) return nullptr;
    spdlog::warn("cannot add TUN queues: {}; {}", removed.error().text,
                 command_hint(removed.error()));
  }
  auto tun = io::Tun::open({.name = link->name});
  return tun ? *std::move(tun) : nullptr;
}

// The kernel must skip the device's routes after a crash, or they would block the host's traffic.
bool PersistentDevice::adopt(const io::Tun& tun) const {
  for (const char* family : {"ipv4", "ipv6"}) {
    const std::string key = family + ("/conf/" + tun.name()) + "/ignore_routes_with_linkdown";
    if (read_net_sysctl(key) == 0 && !write_net_sysctl(key, 1)) return false;
  }
  const auto netlink = io::Netlink::open();
  return netlink && (*netlink)->set_link(tun.index(), {.alias = alias_}) && tun.make_persistent();
}

Result<void, Error> PersistentDevice::release(DeviceRemoval removal) const {
  const auto link = find();
  if (!link) return {};
  const auto opened = io::Netlink::open();
  if (!opened) return Fail(opened.error());
  io::Netlink& netlink = **opened;
  const auto interfaces = netlink.interfaces();
  if (!interfaces) return Fail(interfaces.error());
  const auto routes = netlink.routes();
  if (!routes) return Fail(routes.error());
  for (const io::Route& route : *routes) {
    if (route.index != link->index || route.protocol != io::kGinnelProtocol) continue;
    if (auto done = netlink.remove_route(route); !done) return done;
  }
  // The kernel deletes a device's routes together with its last address.
  const std::string dependent = find_dependent(link->index, *interfaces, *routes);
  if (!dependent.empty() && removal == DeviceRemoval::kNever) return {};
  if (!dependent.empty() && removal == DeviceRemoval::kIfUnused) {
    return Fail(Error{Errc::kConflict, dependent + " depends on " + link->name,
                      "`ginnel down --device remove` deletes both"});
  }
  const auto done = removal == DeviceRemoval::kNever ? remove_addresses(netlink, link->index)
                                                     : netlink.remove_link(link->index);
  return done ? guard_table_of(link->name).load("") : done;
}

}  // namespace ginnel::daemon

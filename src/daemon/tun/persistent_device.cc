#include "daemon/tun/persistent_device.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include "daemon/host_network/device_tables.h"
#include "daemon/host_network/host_journal.h"
#include "daemon/systemd/systemd.h"

namespace ginnel::daemon {
namespace {

constexpr std::size_t kAliasPathBytesMax = 230;  // an alias has at most 255 bytes

// Describes something that would be deleted with the device, or returns an empty string.
std::string find_dependent(io::InterfaceIndex device) {
  const auto netlink = io::Netlink::open();
  if (!netlink) return "";
  for (const io::Interface& link :
       (*netlink)->interfaces().value_or(std::vector<io::Interface>())) {
    if (link.lower == device) return link.name;
  }
  for (const io::Route& route : (*netlink)->routes().value_or(std::vector<io::Route>())) {
    if (route.index == device && route.protocol != io::kKernelProtocol &&
        route.protocol != io::kGinnelProtocol)
      return "the route to " + route.target.text();
  }
  return "";
}

}  // namespace

PersistentDevice::PersistentDevice(const std::filesystem::path& state_directory, std::string name)
    : name_(std::move(name)) {
  std::error_code ignored;
  const std::string path = weakly_canonical(absolute(state_directory, ignored), ignored);
  alias_ = std::string(kDeviceAliasPrefix) +
           path.substr(path.size() - std::min(path.size(), kAliasPathBytesMax));
}

bool PersistentDevice::is_detached(const io::Interface& link) {
  return is_node_device(link) && !link.lower_up;
}

// A container with the same path may be using a device with this alias. The node's own has a
// carrier only while systemd keeps its descriptor.
std::optional<io::Interface> PersistentDevice::find() const {
  const bool may_be_stored = ::access("/run/systemd/system", F_OK) == 0;  // see sd_booted(3)
  const auto netlink = io::Netlink::open();
  if (!netlink) return std::nullopt;
  const auto interfaces = (*netlink)->interfaces();
  if (!interfaces) return std::nullopt;
  for (const io::Interface& link : *interfaces) {
    if (link.alias == alias_ && (is_detached(link) || (may_be_stored && link.name == name_)))
      return link;
  }
  return std::nullopt;
}

// Whether a device supports several queues is fixed when it is created.
std::unique_ptr<io::Tun> PersistentDevice::reattach(std::size_t queues) const {
  const auto link = find();
  if (!link) return nullptr;
  if (io::Fd stored = systemd::take_stored_descriptor()) {
    auto tun = io::Tun::adopt(std::move(stored), queues);
    if (tun && (*tun)->index() == link->index) return *std::move(tun);
  }
  if (link->lower_up) return nullptr;
  if (auto tun = io::Tun::open({.name = link->name, .queues = queues, .rejoin = true}))
    return *std::move(tun);
  auto tun = io::Tun::open({.name = link->name});
  if (!tun) return nullptr;
  if (queues == 1) return *std::move(tun);
  const std::string dependent = find_dependent(link->index);
  if (dependent.empty()) {
    tun->reset();
    (void)remove();
    return nullptr;
  }
  spdlog::warn(
      "cannot add TUN queues: {} depends on {}; `ginnel down --device remove` deletes both",
      dependent, link->name);
  return *std::move(tun);
}

bool PersistentDevice::adopt(const io::Tun& tun) const {
  // If the kernel skips the routes of a device without a carrier, the firewall rejects the packets,
  // which ends programs that could have waited. Best effort.
  for (const char* family : {"ipv4", "ipv6"})
    write_net_sysctl(family + ("/conf/" + tun.name()) + "/ignore_routes_with_linkdown", 0);
  const auto netlink = io::Netlink::open();
  return netlink && (*netlink)->set_link(tun.index(), {.alias = alias_}) && tun.make_persistent();
}

Result<void, Error> PersistentDevice::remove() const {
  const auto link = find();
  if (!link) return {};
  const auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  return (*netlink)->remove_link(link->index);
}

}  // namespace ginnel::daemon

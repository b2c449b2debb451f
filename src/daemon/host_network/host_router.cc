#include "daemon/host_network/host_router.h"

namespace ginnel::daemon {
namespace {

std::string ipv4_forwarding(const std::string& interface) {
  return "ipv4/conf/" + interface + "/forwarding";
}

bool routes_family(const Firewall& firewall, bool v4) {
  return std::ranges::any_of(
      firewall.advertised, [&](const AdvertisedRoute& r) { return r.range.address.is_v4() == v4; });
}

}  // namespace

HostRouter::HostRouter(HostJournal& journal) : journal_(journal) {
  for (const std::string& key : journal.recorded_keys()) {
    if (key.ends_with("/forwarding"))
      (key.starts_with("ipv4/") ? routes_ipv4_ : routes_ipv6_) = true;
  }
}

bool HostRouter::is_managed(const std::string& key) const {
  return journal_.has_recorded(key) || read_net_sysctl(key) == 0;
}

// A container runtime that starts later announces itself by setting ip_forward, or IPv6
// forwarding, to 1. In case it finds the latter already on, later bridges are left unguarded.
GuardedInterfaces HostRouter::prepare(const Firewall& firewall,
                                      std::span<const io::Interface> interfaces) {
  const bool had_ipv4 = std::exchange(routes_ipv4_, routes_family(firewall, true));
  const bool had_ipv6 = std::exchange(routes_ipv6_, routes_family(firewall, false));
  if ((had_ipv4 && !routes_ipv4_) || (had_ipv6 && !routes_ipv6_)) journal_.undo_sysctls();
  const bool manages_ipv4 = routes_ipv4_ && read_net_sysctl("ipv4/ip_forward") != 1;
  const bool manages_ipv6 =
      routes_ipv6_ && is_managed(kIpv6Forwarding) && read_net_sysctl(kIpv6Forwarding) != 1;
  if (manages_ipv6 && (preexisting_.empty() || read_net_sysctl(kIpv6Forwarding) == 0)) {
    preexisting_.clear();
    for (const io::Interface& link : interfaces) preexisting_.insert(link.index);
  }
  GuardedInterfaces out;
  for (const io::Interface& link : interfaces) {
    if (link.loopback) continue;
    if (manages_ipv4 && is_managed(ipv4_forwarding(link.name))) out.ipv4.insert(link.index);
    if (manages_ipv6 &&
        (preexisting_.contains(link.index) || firewall.host.uplinks.contains(link.index)))
      out.ipv6.insert(link.index);
  }
  return out;
}

Result<void, Error> HostRouter::enable(const Firewall& firewall,
                                       std::span<const io::Interface> interfaces) {
  for (const io::Interface& link : interfaces) {
    if (!firewall.guarded.ipv4.contains(link.index)) continue;
    if (auto done = journal_.set(ipv4_forwarding(link.name), 1); !done) return done;
  }
  if (firewall.guarded.ipv6.empty()) return {};
  return enable_ipv6(firewall.scope.device, interfaces);
}

// IPv6 forwarding is host-wide and overwrites the per-interface settings. It also makes the host
// ignore router advertisements, and so lose its default route, unless accept_ra is 2. That also
// applies to interfaces that appear later.
Result<void, Error> HostRouter::enable_ipv6(io::InterfaceIndex device,
                                            std::span<const io::Interface> interfaces) {
  // The firewall has been loaded since prepare(), which can take long. If another program has
  // announced itself meanwhile, our own value would erase that, and we would later turn it off.
  if (read_net_sysctl(kIpv6Forwarding) == 1) return {};
  for (const io::Interface& interface : interfaces) {
    const std::string directory = "ipv6/conf/" + interface.name + "/";
    if (read_net_sysctl(directory + "forwarding") == 1) journal_.record(directory + "forwarding");
    if (journal_.has_recorded(directory + "forwarding") || interface.index == device) continue;
    if (read_net_sysctl(directory + "accept_ra") != 1) continue;
    if (auto done = journal_.set(directory + "accept_ra", 2); !done) return done;
  }
  return journal_.set(kIpv6Forwarding, kOwnIpv6Forwarding);
}

}  // namespace ginnel::daemon

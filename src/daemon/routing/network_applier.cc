#include "daemon/routing/network_applier.h"

#include "base/internet.h"
#include "daemon/dns/dns_server.h"
#include "daemon/host_network/device_tables.h"
#include "daemon/host_network/time_servers.h"
#include "daemon/tun/tun_repair.h"
#include "io/linux/port_owner.h"

namespace ginnel::daemon {

NetworkApplier::NetworkApplier(const std::filesystem::path& state_directory, TunLink& tun,
                               KillSwitch& kill_switch)
    : tun_(tun),
      kill_switch_(kill_switch),
      host_(state_directory, tun.device().name()),
      iptables_(tun.device().name()),
      dns_table_(dns_table_of(tun.device().name())),
      monitor_(tun.device()) {}

NetworkApplier::Report NetworkApplier::apply(Desired desired) {
  Report out;
  Firewall& firewall = desired.firewall;
  const runtime::HostNetwork& network = desired.network;
  if (firewall.recovery.needs_time) firewall.recovery.names.merge(read_time_servers());
  // Every DNS server has a UDP socket, and listing the TCP sockets of a busy host is slow.
  if (desired.serves_guests) {
    for (const Address& address : firewall.dns_addresses) {
      if (io::is_port_bound(io::Transport::kUdp, {address, kDnsPort})) {
        out.foreign_resolvers.insert(address);
      } else {
        firewall.guest_resolvers.insert(Prefix::host(address));
      }
    }
  }

  const auto readdressed = change_addresses(desired);
  out.outcome = configure(desired);
  // A failed nft has usually left the previous table, and closing everything would cut off the
  // node's clients. Only without any table would the rules open more than the node serves.
  const bool opens =
      desired.opens_firewall && (!out.outcome.firewall || host_.main_table().has_rules());
  out.iptables =
      iptables_.apply(opens ? firewall.openings(tun_.device().name()) : std::vector<Opening>());
  const OpenFirewall setting = out.iptables.failure     ? OpenFirewall::kNoEffect
                               : desired.opens_firewall ? OpenFirewall::kOn
                                                        : OpenFirewall::kOff;
  if (tun_.is_active()) {
    out.device = repair_device(tun_, network);
    const bool can_forward = !out.outcome.firewall && !out.outcome.forwarding;
    if (can_forward || firewall.advertised.empty())
      monitor_.check(firewall, {network.interfaces, network.addresses, network.routes},
                     host_.main_table(), setting);
  }
  if (!readdressed) out.device = {"the node has a new address", readdressed.error()};
  if (const auto done = redirect_dns(desired); !done) out.dns_failure = done.error();

  out.addresses = tun_.addresses();
  out.loosened_interfaces = host_.loosened_interfaces();
  out.filter_tables = host_.filter_tables();
  out.blocked = monitor_.blocked();
  out.lan_problems = monitor_.lan_problems();
  return out;
}

// Linux accepts packets for an address on any interface, so the firewall must protect a new address
// before it exists.
Result<void, Error> NetworkApplier::change_addresses(Desired desired) {
  if (desired.addresses == tun_.addresses()) return {};
  const std::optional<Error> failure = configure(desired).firewall;
  if (failure && desired.requires_firewall) return Fail(*failure);
  return tun_.change_addresses(desired.addresses);
}

HostConfigurator::Outcome NetworkApplier::configure(Desired& desired) {
  // An address that the node has given up needs protection for as long as the device has it.
  for (const Address& own : tun_.addresses()) desired.firewall.own.insert(Prefix::host(own));
  auto out = host_.apply(desired.firewall, desired.network.interfaces,
                         {.has_ipv6 = tun_.has_ipv6(),
                          .kill_switch = desired.kill_switch,
                          .has_addresses = tun_.is_active()});
  // KillSwitch::take_repair() reports a failure.
  (void)(desired.kill_switch ? kill_switch_.load(desired.firewall) : kill_switch_.unload());
  return out;
}

Result<void, Error> NetworkApplier::redirect_dns(const Desired& desired) {
  if (!desired.redirects_dns || desired.firewall.dns_addresses.empty()) return dns_table_.load("");
  // Only the first table that matches a query can redirect it.
  const std::string own = dns_table_of(tun_.device().name()).name();
  for (const std::string& table : nft_table_names()) {
    if (!table.starts_with("ginnel") || !table.ends_with("_dns") || table >= own) continue;
    (void)dns_table_.load("");
    return Fail(Error{Errc::kConflict, "another node on this host redirects them already", ""});
  }
  std::vector<Address> resolvers;
  for (const Endpoint& server : read_resolv_conf("/etc/resolv.conf"))
    resolvers.push_back(server.address);
  return dns_table_.load(desired.firewall.dns_table(resolvers));
}

}  // namespace ginnel::daemon

// Applies what the NetworkPlanner wants to the kernel: the firewall, forwarding, routes, the kill
// switch, iptables, the TUN device and the redirection of DNS, in that order. Runs on a
// Reconciler's thread, and knows nothing of the node. Only the redirection ends with this object.
#pragma once
#include "daemon/host_network/host_configurator.h"
#include "daemon/host_network/iptables.h"
#include "daemon/routing/forwarding_monitor.h"
#include "daemon/routing/kill_switch.h"
#include "daemon/tun/tun_link.h"

namespace ginnel::daemon {

class NetworkApplier {
 public:
  struct Desired {
    Firewall firewall;  // apply() fills in the parts that it reads from the host
    runtime::HostNetwork network;
    std::vector<Address> addresses;  // the node's
    bool redirects_dns = false;      // the host's queries, to the overlay's DNS server
    bool serves_guests = false;      // with the overlay's DNS server
    bool kill_switch = false;
    bool requires_firewall = true;  // tun.require_firewall
    bool opens_firewall = false;    // tun.open_firewall
  };
  struct Report {
    HostConfigurator::Outcome outcome;
    Repair device, iptables;
    std::optional<Error> dns_failure;
    std::vector<Address> addresses;       // the node's, as far as the device has followed them
    std::set<Address> foreign_resolvers;  // those on which another program has port 53
    // See HostConfigurator.
    std::set<std::string> loosened_interfaces;
    std::vector<NftTable> filter_tables;
    // See ForwardingMonitor.
    std::map<Prefix, Error> blocked;
    std::vector<Error> lan_problems;
  };

  NetworkApplier(const std::filesystem::path& state_directory, TunLink& tun,
                 KillSwitch& kill_switch);

  // Idempotent, and cheap if nothing has changed. Blocks for as long as nft takes.
  Report apply(Desired desired);

 private:
  HostConfigurator::Outcome configure(Desired& desired);
  Result<void, Error> change_addresses(Desired desired);
  Result<void, Error> redirect_dns(const Desired& desired);

  TunLink& tun_;
  KillSwitch& kill_switch_;
  HostConfigurator host_;
  IptablesRules iptables_;
  TransientNftTable dns_table_;
  ForwardingMonitor monitor_;
};

}  // namespace ginnel::daemon

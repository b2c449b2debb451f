// Keeps the [routes] configuration, the node and the kernel in sync. A route is advertised only
// while the host can forward it, and installed only while the node uses it.
//
// Exists while a TUN device is up; destruction reverts all host changes but a kill switch. Event
// loop thread only.
#pragma once
#include "daemon/accept_rules.h"
#include "daemon/forwarding_monitor.h"
#include "daemon/host_network/host_configurator.h"
#include "daemon/host_network/reconciler.h"
#include "daemon/kill_switch.h"
#include "daemon/tun/tun_link.h"
#include "runtime/engine/engine.h"
#include "runtime/hub_sources.h"

namespace ginnel::daemon {

class RouteManager {
 public:
  struct Callbacks {
    std::function<void()> request_repair;
    std::function<void(const std::string&)> on_route_change;  // a new router or side effect
  };

  RouteManager(runtime::Engine& engine, const TunLink& tun, KillSwitch& kill_switch,
               Callbacks callbacks);

  void set_network(const runtime::HostNetwork& network);
  // Call when the configuration or the node's addresses, routes or WireGuard clients change.
  void update();
  // Call when a peer changes. Changes in one loop iteration are coalesced.
  void members_changed();
  // The Reconciler's step for the firewall, forwarding and routes.
  Repair repair();
  const runtime::HostNetwork& network() const { return network_; }
  std::optional<Error> firewall_failure() const { return outcome_.firewall; }
  NftCounters firewall_drops() const { return host_.drops(); }
  // Errors from enabling forwarding and from installing accepted routes, respectively.
  std::optional<Error> router_failure() const;
  std::optional<Error> routes_failure() const;
  // Advertised ranges that this host does not forward.
  const std::map<Prefix, Error>& blocked() const { return monitor_.blocked(); }
  // Ranges that the kernel does not route into the tunnel, or that their router does not forward.
  std::map<Prefix, Error> broken() const;
  // Asks the kernel which interface it would use. Empty if there is no route.
  std::string egress_interface(const Address& destination) const;
  const std::string& device() const { return tun_.device().name(); }
  std::optional<Id> exit_node() const;
  // Problems to show in `ginnel status`. Those with the kernel have the code E_FORWARDING.
  // `broken_routes` is the result of broken(), which queries the kernel for every range.
  std::vector<Error> forwarding_problems(const std::map<Prefix, Error>& broken_routes) const;
  std::vector<Error> problems() const;
  // What the accepted routes take away from the host even when they work as intended.
  std::vector<Error> side_effects() const;

  const HostLayout& layout() const { return firewall_.host; }
  // Whether there are containers or VMs that may use this node as their resolver.
  bool serves_guests() const {
    return engine_.config().dns.names && !firewall_.host.trusted.empty();
  }
  enum class Origin : std::uint8_t {
    kElsewhere,
    kListedGuest,    // behind one of tun.trusted_interfaces
    kUnlistedGuest,  // behind an interface that is trusted only because of its name
  };
  // Asks the kernel where the address is. Returns nullopt if that fails.
  std::optional<Origin> origin_of(const Address& address) const;
  // Sets the addresses on which the overlay's DNS server is open.
  void set_dns_addresses(std::set<Address> addresses);

 private:
  NetworkView network_view() const {
    return {network_.interfaces, network_.addresses, network_.routes};
  }
  TunnelScope tunnel_scope() const;
  Firewall desired_firewall() const;
  bool shares_overlay() const { return !firewall_.host.overlay_lans.empty(); }
  void update_policy();
  void update_guest_resolvers();
  void reconcile();
  void report_router_changes();
  void report_side_effects();

  runtime::Engine& engine_;
  const TunLink& tun_;
  KillSwitch& kill_switch_;
  Callbacks callbacks_;
  HostConfigurator host_;
  ForwardingMonitor monitor_;
  runtime::HostNetwork network_;
  Firewall firewall_;
  std::set<Address> dns_addresses_;
  std::set<Address> foreign_resolvers_;  // those on which another program has port 53
  HostConfigurator::Outcome outcome_;
  std::string drift_;                       // found since the last repair()
  std::map<Prefix, Id> reported_routers_;   // as of the last event
  std::set<std::string> reported_effects_;  // likewise
};

// The DNS names that the node needs in order to connect.
std::set<std::string> underlay_names(const runtime::Engine& engine);
// The same for these hubs and for a proxy, which is "HOST:PORT" or empty.
std::set<std::string> underlay_names(const std::vector<runtime::HubSource>& hubs,
                                     const std::string& proxy);
// Returns true if traffic for the entry's range currently goes to its router.
bool is_in_use(const node::Node& node, const node::RouteEntry& entry);
bool is_router_down(const node::Node& node, const PeerInfo& router);
// Returns the route of the exit node that is in use, or null.
const node::RouteEntry* find_exit_route(const node::Node& node);
Error route_conflict_error(const Prefix& range, const node::LocalRange& local);

}  // namespace ginnel::daemon

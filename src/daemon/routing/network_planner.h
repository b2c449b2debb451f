// Keeps the [routes] configuration, the node and the kernel in sync. A route is withdrawn if
// the host cannot forward it, and installed for as long as the node accepts it. This class decides,
// and its NetworkApplier acts.
//
// Exists while a TUN device is up. Event loop thread only.
#pragma once
#include "daemon/host_network/reconciler.h"
#include "daemon/routing/accept_rules.h"
#include "daemon/routing/network_applier.h"
#include "daemon/routing/saved_scope.h"
#include "node/routing/routes/route_policy.h"
#include "node/routing/routes/route_table.h"
#include "runtime/engine/engine.h"
#include "runtime/engine/hub_sources.h"

namespace ginnel::daemon {

class NetworkPlanner {
 public:
  struct Callbacks {
    std::function<void()> on_addresses;                       // device_addresses() has changed
    std::function<void(const std::string&)> on_route_change;  // a new router or side effect
  };

  // `reconciler` must call plan(), and must be stopped before this object is destroyed.
  NetworkPlanner(runtime::Engine& engine, TunLink& tun, KillSwitch& kill_switch,
                 Reconciler& reconciler, RepairLog& repairs, Callbacks callbacks);

  void set_network(const runtime::HostNetwork& network);
  // Call when the configuration or the node's addresses, routes or WireGuard clients change.
  void update();
  // Call when a peer changes.
  void members_changed();
  Reconciler::Work plan();

  // The node's addresses that the TUN device has.
  std::vector<Address> device_addresses() const { return report_.addresses; }
  const SavedScope& scope() const { return scope_; }
  // False from the selection of a router for `range` until the host has been configured for it.
  bool is_installed(const Prefix& range) const { return installed_.contains(range); }
  std::optional<Error> firewall_failure() const { return report_.outcome.firewall; }
  NftCounters firewall_drops() const;
  // Errors from enabling forwarding and from installing accepted routes, respectively.
  std::optional<Error> router_failure() const;
  std::optional<Error> routes_failure() const;
  // Advertised ranges that this host does not forward.
  const std::map<Prefix, Error>& blocked() const { return report_.blocked; }
  // Ranges that the kernel does not route into the tunnel, or that their router does not forward.
  std::map<Prefix, Error> broken() const;
  // Asks the kernel which interface it would use. Empty if there is no route.
  std::string egress_interface(const Address& destination) const;
  const std::string& device() const { return tun_.device().name(); }
  std::optional<Id> exit_node() const;
  // Problems to show in `ginnel status`. Those with the kernel have the code E_FORWARDING,
  // like those of blocked() and broken().
  std::vector<Error> forwarding_problems() const;
  std::vector<Error> problems() const;
  std::optional<Error> missing_exit() const;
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
  // Sets whether the host's DNS queries go to that server.
  void set_redirects_dns(bool redirects);
  const std::optional<Error>& redirection_failure() const { return report_.dns_failure; }
  // Sets the sockets that ports.serve has bound.
  void set_served_ports(std::set<Endpoint> ports);

 private:
  NetworkView network_view() const {
    return {network_.interfaces, network_.addresses, network_.routes};
  }
  TunnelScope tunnel_scope() const;
  Firewall desired_firewall() const;
  bool shares_overlay() const { return !firewall_.host.overlay_lans.empty(); }
  void update_policy();
  void update_desired_state();
  void save_scope();
  void handle_report(const NetworkApplier::Report& report);
  void report_router_changes();
  void report_side_effects();
  void ping_diverted_routers();

  runtime::Engine& engine_;
  const TunLink& tun_;
  Reconciler& reconciler_;
  RepairLog& repairs_;
  Callbacks callbacks_;
  NetworkApplier applier_;         // belongs to the reconciler's thread
  NetworkApplier::Report report_;  // the latest
  runtime::HostNetwork network_;
  // These three are derived together, so that a pass never sees one ahead of the others.
  Firewall firewall_;
  SavedScope scope_;
  bool has_kill_switch_ = false;
  std::optional<SavedScope> saved_scope_;  // as on disk, or on its way there
  std::optional<Instant> save_failed_at_;
  std::set<Address> dns_addresses_;
  bool redirects_dns_ = false;
  std::set<Endpoint> served_ports_;
  const bool opens_firewall_by_default_;
  decltype(HostLayout::addresses) known_addresses_;  // of the host, at the previous pass
  std::optional<Instant> router_pinged_at_;
  std::optional<Instant> diverted_since_;   // while a route is diverted outside its own LAN
  Ranges installed_;                        // in both the latest report and the current pass
  Ranges forwarded_;                        // see RoutePolicy::forwarded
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

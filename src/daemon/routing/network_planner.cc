#include "daemon/routing/network_planner.h"

#include <spdlog/spdlog.h>

#include "base/host_port.h"
#include "base/internet.h"
#include "base/problems.h"
#include "daemon/dns/dns_server.h"
#include "daemon/routing/recovery_traffic.h"
#include "io/clock.h"
#include "local_api/doc/status.h"
#include "local_api/status/peers.h"
#include "node/core/ping_ids.h"
#include "node/messaging/pings.h"
#include "node/node.h"
#include "node/reporting/status_view.h"
#include "node/routing/routes/route_selector.h"
#include "setup/firewall_default.h"

namespace ginnel::daemon {
namespace {

std::optional<Error> error_with_context(const std::optional<Error>& error,
                                        const std::string& context) {
  if (!error) return std::nullopt;
  return Error{error->code, context + ": " + error->text, *error};
}

// The addresses of members, online or not, that a LAN also claims, and those of this node.
Ranges contested_members(runtime::Engine& engine, const HostLayout& host) {
  Ranges out;
  if (host.overlay_lans.empty()) return out;
  const auto add = [&](const Prefix& range) {
    for (const auto& [lan, own] : host.overlay_lans) {
      if (intersects(lan, range)) out.insert(range);
    }
  };
  node::Node& node = engine.node();
  for (const auto& [address, id] : node.pins().addresses()) add(Prefix::host(address));
  for (const PeerInfo& peer : node.status().snapshot(io::now()).peers) {  // has WireGuard clients
    for (const std::string& text : peer.addresses) {
      if (const auto address = Address::parse(text)) add(Prefix::host(*address));
    }
  }
  for (const config::WireguardPeer& peer : engine.config().wireguard_peers)
    std::ranges::for_each(peer.allowed_ips, add);
  for (const Address& own : node.self().addresses) {
    if (own.is_v4()) out.insert(Prefix::host(own));
  }
  return out;
}

Ranges overlay_lan_ranges(const HostLayout& host) {
  Ranges out;
  for (const auto& [range, own] : host.overlay_lans) out.insert(range);
  return out;
}

Error overlay_overlap_error(const Address& address, const HostLayout& host) {
  const bool is_shared = is_covered(Prefix::host(address), overlay_lan_ranges(host));
  return {Errc::kAddressInUse,
          "the subnet of " + address.text() + " overlaps the overlay, so " +
              (is_shared ? "its hosts that have a member's address are" : "it is") + " unreachable",
          "renumber it, or create the network with a different --cidr"};
}

// A subnet that the LAN has assigned, and an accepted route from which it takes traffic.
using Diversion = std::pair<Prefix, Prefix>;

// Returns the routers of each.
std::map<Diversion, std::set<Id>> find_diversions(const node::Node& node,
                                                  const Firewall& firewall) {
  std::map<Diversion, std::set<Id>> out;
  for (const node::RouteEntry& entry : node.routes().entries()) {
    if (!entry.is_accepted || is_exit(entry.range)) continue;
    for (const Prefix& subnet : firewall.host.assigned_subnets) {
      if (intersects(entry.range, subnet) && !is_covered(entry.range, firewall.scope.advertised))
        out[{subnet, entry.range}].insert(entry.router);
    }
  }
  return out;
}

// A path has only one address family, so on a dual-stack LAN it also speaks for the other one.
bool is_reached_in(const Prefix& subnet, const PathInfo& path, const HostLayout& host) {
  const auto endpoint = Endpoint::parse(path.endpoint);
  if (!endpoint || !doc::is_direct(path.kind)) return false;
  const Prefix router = Prefix::host(endpoint->address);
  if (router.address.is_v4() == subnet.address.is_v4()) return covers(subnet, router);
  return std::ranges::any_of(host.local, [&](const auto& other) {
    return host.uplink_subnets.contains(other.first) && covers(other.first, router) &&
           other.second == host.local.at(subnet);
  });
}

// A LAN on which the route's router answers is taken for the office. One that imitates the office
// could relay those packets, so this decides only about the warning, and never about routing.
std::vector<Error> diverted_routes(const node::Node& node, const Firewall& firewall) {
  std::vector<Error> out;
  for (const auto& [diversion, routers] : find_diversions(node, firewall)) {
    const Prefix& subnet = diversion.first;
    const auto is_on_lan = [&](const Id& router) {
      return is_reached_in(subnet, lookup_peer(node, router).path, firewall.host);
    };
    if (std::ranges::any_of(routers, is_on_lan)) continue;
    out.push_back({Errc::kAddressInUse,
                   "the LAN's subnet " + subnet.text() + " takes traffic for " +
                       diversion.second.text() + " out of the tunnel",
                   "if this is the route's own LAN, nothing is wrong, but its router does not "
                   "answer here; otherwise, use another network, or renumber one of the two"});
  }
  return out;
}

// The protections and exceptions that need the operator's attention.
std::vector<Error> protection_problems(const Firewall& firewall) {
  std::vector<Error> out;
  for (const auto& [range, interface] : firewall.host.pinned_lans) {
    out.push_back(
        {Errc::kAddressInUse,
         "the kill switch blocks direct access to " + range.text() + " on " + interface +
             ": its hosts, including DNS servers, are reachable only through a subnet router",
         "if you trust this LAN, add the subnet or its DNS server to routes.local"});
  }
  if (firewall.recovery.needs_time) {
    out.push_back({Errc::kClock,
                   "NTP bypasses the tunnel, which cannot come up while the clock is wrong",
                   "start a time daemon, or set the clock"});
  }
  return out;
}

}  // namespace

std::set<std::string> underlay_names(const runtime::Engine& engine) {
  const auto proxy = engine.proxy();
  return underlay_names(
      runtime::hub_sources(engine.config(), engine.startup_state().identity.enrollment),
      proxy ? proxy->host_port : "");
}

std::set<std::string> underlay_names(const std::vector<runtime::HubSource>& hubs,
                                     const std::string& proxy) {
  std::set<std::string> out{"ipv4only.arpa"};  // RFC 7050
  const auto add = [&](const std::string& text) {
    const auto parsed = HostPort::parse(text);
    if (parsed && !parsed->address()) out.insert(parsed->host);
  };
  for (const runtime::HubSource& hub : hubs) std::ranges::for_each(hub.addresses, add);
  if (!proxy.empty()) add(proxy);
  return out;
}

bool is_in_use(const node::Node& node, const node::RouteEntry& entry) {
  const auto used = node.routes().ranges().find(entry.range);
  return entry.is_accepted && !entry.conflict && used != node.routes().ranges().end() &&
         used->second.current == entry.router;
}

// Without a hub, idle peers are assumed to be online. Hubs have heartbeats of their own.
bool is_router_down(const node::Node& node, const PeerInfo& router) {
  for (const node::HubStatus& hub : node.hub_client().statuses()) {
    if (hub.id == router.id) return hub.state != PeerState::kOnline;
  }
  return router.state == PeerState::kDown;
}

const node::RouteEntry* find_exit_route(const node::Node& node) {
  for (const node::RouteEntry& entry : node.routes().entries()) {
    if (is_exit(entry.range) && is_in_use(node, entry)) return &entry;
  }
  return nullptr;
}

Error route_conflict_error(const Prefix& range, const node::LocalRange& local) {
  return {Errc::kAddressInUse,
          "route " + range.text() + " conflicts with the local range " + local.range.text() + " " +
              local.description,
          "if these are different subnets, renumber one of them"};
}

NetworkPlanner::NetworkPlanner(runtime::Engine& engine, TunLink& tun, KillSwitch& kill_switch,
                               Reconciler& reconciler, RepairLog& repairs, Callbacks callbacks)
    : engine_(engine),
      tun_(tun),
      reconciler_(reconciler),
      repairs_(repairs),
      callbacks_(std::move(callbacks)),
      applier_(engine.startup_state().store.directory(), tun, kill_switch),
      saved_scope_(SavedScope::read(engine.startup_state().store.directory())),
      opens_firewall_by_default_(setup::opens_firewall_by_default(engine.startup_state().store)) {
  report_.addresses = tun.addresses();
  scope_ = saved_scope_.value_or(SavedScope());
  scope_.device = tun.is_persistent() ? device() : "";
  scope_.overlay_v4 = tun.options().overlay_v4;
  scope_.client_routes = tun.options().routes;
  set_network(runtime::read_host_network().value_or(runtime::HostNetwork()));
}

void NetworkPlanner::set_network(const runtime::HostNetwork& network) {
  network_ = network;
  update();
}

void NetworkPlanner::update() {
  update_desired_state();
  reconciler_.update();
}

void NetworkPlanner::update_desired_state() {
  scope_.addresses = engine_.node().self().addresses;
  scope_.update_routes(engine_);  // the policy depends on the pinned subnets
  update_policy();
  scope_.update_routes(engine_);
  report_router_changes();
  has_kill_switch_ = uses_kill_switch(engine_);
  firewall_ = desired_firewall();
  firewall_.recovery = recovery_traffic(engine_, firewall_, reported_routers_);
  scope_.shared_lans = overlay_lan_ranges(firewall_.host);
  scope_.members = firewall_.scope.members;
}

// A hung disk must not hold up the repair of the firewall, so the reconciler's thread does not
// write.
void NetworkPlanner::save_scope() {
  constexpr Nanoseconds kRetryInterval = 10s;
  if (saved_scope_ == scope_ || engine_.node().self().is_ephemeral) return;
  if (save_failed_at_ && io::now() < *save_failed_at_ + kRetryInterval) return;
  saved_scope_ = scope_;
  const auto write = [scope = scope_, directory = engine_.startup_state().store.directory()] {
    return scope.write(directory);
  };
  engine_.disk().run(write, [this](const Result<void, Error>& written) {
    if (written) return save_failed_at_.reset();
    saved_scope_.reset();
    if (!std::exchange(save_failed_at_, io::now()))
      spdlog::warn("the next boot may not be protected: {}", written.error().text);
  });
}

void NetworkPlanner::members_changed() {
  if (shares_overlay()) reconciler_.schedule();
}

void NetworkPlanner::set_dns_addresses(std::set<Address> addresses) {
  if (addresses == dns_addresses_) return;
  dns_addresses_ = std::move(addresses);
  reconciler_.update();
}

void NetworkPlanner::set_redirects_dns(bool redirects) {
  if (std::exchange(redirects_dns_, redirects) != redirects) reconciler_.update();
}

void NetworkPlanner::set_served_ports(std::set<Endpoint> ports) {
  if (ports == served_ports_) return;
  served_ports_ = std::move(ports);
  reconciler_.update();
}

Reconciler::Work NetworkPlanner::plan() {
  if (shares_overlay()) {
    update_desired_state();
  } else {
    firewall_.recovery = recovery_traffic(engine_, firewall_, reported_routers_);
  }
  firewall_.dns_addresses = dns_addresses_;
  firewall_.served_ports = served_ports_;
  ping_diverted_routers();
  save_scope();
  const NetworkApplier::Desired desired{
      .firewall = firewall_,
      .network = network_,
      .addresses = scope_.addresses,
      .redirects_dns = redirects_dns_,
      .serves_guests = serves_guests(),
      .kill_switch = has_kill_switch_,
      .requires_firewall = engine_.config().tun.require_firewall,
      .opens_firewall = engine_.config().tun.open_firewall.value_or(opens_firewall_by_default_)};
  Ranges routed, advertised;
  for (const auto& [range, router] : reported_routers_) routed.insert(range);
  for (const AdvertisedRoute& route : firewall_.advertised) advertised.insert(route.range);
  // During the pass, the kernel may be in the previous state or in the new one.
  std::erase_if(installed_, [&](const Prefix& range) { return !routed.contains(range); });
  forwarded_.insert(advertised.begin(), advertised.end());
  return [this, desired, routed, advertised] {
    return [this, routed, advertised, report = applier_.apply(desired)] {
      if (!report.outcome.routes) installed_ = routed;
      // If nft has failed, the previous table is still in place.
      const bool has_withdrawn =
          !report.outcome.firewall && std::exchange(forwarded_, advertised) != advertised;
      handle_report(report);
      if (has_withdrawn) update();
    };
  };
}

void NetworkPlanner::handle_report(const NetworkApplier::Report& report) {
  const bool had_failed = router_failure().has_value();
  const bool has_new_addresses = report.addresses != report_.addresses;
  report_ = report;
  report_side_effects();
  if (router_failure().has_value() != had_failed) update_policy();
  Ranges blocked_ranges;
  for (const auto& [range, error] : blocked()) blocked_ranges.insert(range);
  engine_.node().health().set_blocked_routes(std::move(blocked_ranges));
  const HostConfigurator::Outcome& outcome = report.outcome;
  repairs_.record("the firewall and routes",
                  {outcome.drift, outcome.firewall ? outcome.firewall : outcome.routes});
  // A ruleset that iptables cannot read may well allow the traffic, so a failure is only a warning.
  repairs_.record("the iptables rules", {report.iptables.drift});
  repairs_.record("the TUN device", report.device);
  if (has_new_addresses) callbacks_.on_addresses();
}

NftCounters NetworkPlanner::firewall_drops() const {
  NftCounters out;
  for (const NftTable& table : report_.filter_tables) {
    for (const auto& [reason, packets] : table.drops()) out[reason] += packets;
  }
  return out;
}

void NetworkPlanner::update_policy() {
  node::RoutePolicy policy{.accept = accept_rules(engine_)};
  for (const AdvertisedRoute& route : engine_.config().routes.advertise)
    policy.advertised.push_back(route.range);
  // The next pass adds the configured ranges to the firewall.
  Ranges forwarded = forwarded_;
  forwarded.insert(policy.advertised.begin(), policy.advertised.end());
  policy.forwarded.assign(forwarded.begin(), forwarded.end());
  if (router_failure()) policy.advertised.clear();
  const HostLayout layout = HostLayout::analyze(network_view(), tunnel_scope());
  for (const auto& [range, interface] : layout.local) {
    const bool is_configured = std::ranges::count(engine_.config().routes.local, range) > 0;
    const char* origin = is_configured ? "in routes.local" : "as a route";
    policy.local.push_back({range, interface.empty() ? origin : "on " + interface});
  }
  engine_.node().routes().set_policy(io::now(), std::move(policy));
}

// What is accepted enters the tunnel even if it has no router. Otherwise, a LAN could capture the
// traffic by blocking that router or the hubs. An exit rule covers both address families.
TunnelScope NetworkPlanner::tunnel_scope() const {
  TunnelScope out = configured_scope(engine_.config(), tun_.options().setup_for(scope_.addresses));
  out.device = tun_.device().index();
  out.uses_exit = scope_.uses_exit;
  out.accepted = scope_.subnets;
  if (shares_overlay()) out.resolvers = host_resolver_addresses();
  if (engine_.config().routes.kill_switch) out.pinned = scope_.subnets;
  for (const Prefix& range : scope_.subnets) {
    if (reported_routers_.contains(range) || !engine_.node().routes().find_conflict(range))
      out.subnets.insert(range);
  }
  return out;
}

Firewall NetworkPlanner::desired_firewall() const {
  node::Node& node = engine_.node();
  Firewall out;
  out.scope = tunnel_scope();
  out.host = HostLayout::analyze(network_view(), out.scope);
  out.host.names[out.scope.device] = device();
  out.udp_servers = engine_.config().routes.udp_servers;
  out.scope.members = contested_members(engine_, out.host);
  for (const Address& own : node.self().addresses) out.own.insert(Prefix::host(own));
  out.advertised = engine_.config().routes.advertise;
  std::ranges::stable_sort(out.advertised, std::greater(),
                           [](const auto& r) { return r.range.length; });
  for (const Prefix& client : node.wg_clients().served_addresses()) out.wg_clients.insert(client);
  for (const node::RouteEntry& entry : node.routes().entries()) {
    const auto is_inside = [&](const Address& own) {
      return covers(entry.range, Prefix::host(own));
    };
    if (!is_exit(entry.range) && std::ranges::any_of(out.host.addresses, is_inside))
      out.routed_lans.insert(entry.range);
  }
  const PeerInfo exit = exit_node() ? lookup_peer(node, *exit_node()) : PeerInfo();
  for (const std::string& text : exit.addresses) {
    const auto address = Address::parse(text);
    if (address && is_covered(Prefix::host(*address), out.scope.overlay))
      out.exit_resolvers.push_back(*address);
  }
  return out;
}

std::optional<Id> NetworkPlanner::exit_node() const {
  for (const Prefix& all : {kAllIpv4, kAllIpv6}) {
    if (reported_routers_.contains(all)) return reported_routers_.at(all);
  }
  return std::nullopt;
}

void NetworkPlanner::report_router_changes() {
  std::map<Prefix, Id> before = std::exchange(reported_routers_, {});
  for (const node::RouteEntry& entry : engine_.node().routes().entries()) {
    if (!is_in_use(engine_.node(), entry)) continue;
    reported_routers_[entry.range] = entry.router;
    if (before[entry.range] == entry.router) continue;
    callbacks_.on_route_change(entry.range.text() + " is routed via " +
                               lookup_peer(engine_.node(), entry.router).name);
  }
  for (const auto& [range, router] : before) {
    if (!reported_routers_.contains(range))
      callbacks_.on_route_change(range.text() + " no longer has a router");
  }
}

void NetworkPlanner::report_side_effects() {
  const std::set<std::string> before = std::exchange(reported_effects_, {});
  for (const auto& effects : {protection_problems(firewall_), side_effects()}) {
    for (const Error& effect : effects) {
      reported_effects_.insert(effect.text);
      if (!before.contains(effect.text))
        callbacks_.on_route_change(effect.text + "; " + command_hint(effect));
    }
  }
}

// In the office, no traffic goes to its router, so diverted_routes() would have no path to judge.
// Elsewhere, the overlap may be permanent and the uplink metered, so the pings become rarer.
void NetworkPlanner::ping_diverted_routers() {
  constexpr Nanoseconds kSpacingMin = 10s, kSpacingMax = 10min;
  std::set<Id> routers;
  for (auto& [diversion, ids] : find_diversions(engine_.node(), firewall_)) routers.merge(ids);
  const Instant now = io::now();
  const bool has_moved =
      std::exchange(known_addresses_, firewall_.host.addresses) != firewall_.host.addresses;
  if (routers.empty()) {
    diverted_since_.reset();
    router_pinged_at_.reset();
    return;
  }
  if (has_moved || diverted_routes(engine_.node(), firewall_).empty())
    diverted_since_.reset();
  else if (!diverted_since_)
    diverted_since_ = now;
  const Nanoseconds age = now - diverted_since_.value_or(now);
  if (router_pinged_at_ > now - std::clamp(age / 4, kSpacingMin, kSpacingMax)) return;
  router_pinged_at_ = now;
  for (const Id& router : routers)
    (void)engine_.node().pings().send(now, router.text(), node::kRouterProbeId, 0, 0);
}

std::vector<Error> NetworkPlanner::side_effects() const {
  std::vector<Error> out;
  for (const auto& [range, interface] : firewall_.host.overridden) {
    out.push_back({Errc::kAddressInUse,
                   range.text() + " is routed into the tunnel instead of " + interface,
                   "to reach it directly, add it to routes.local"});
  }
  for (const std::string& interface : report_.loosened_interfaces) {
    out.push_back(
        {Errc::kAddressInUse,
         "rp_filter on " + interface + " is loose while its LAN overlaps an accepted subnet",
         "if you trust this LAN, add its subnet to routes.local"});
  }
  for (const Address& address : report_.foreign_resolvers) {
    out.push_back({Errc::kPortBusy,
                   "another DNS server answers containers and VMs on " + address.text(),
                   "for member names, make it forward ginnel.internal to port " +
                       std::to_string(kOverlayDnsPort) + " of that address"});
  }
  if (firewall_.scope.uses_exit) {
    out.push_back({Errc::kUnreachable,
                   "DNS goes through the exit node, which does not know the LAN's names",
                   "to keep using a DNS server, add it to routes.local"});
    if (firewall_.scope.native_ipv6) {
      out.push_back({Errc::kUnreachable,
                     "IPv6 internet traffic bypasses the exit node and the kill switch",
                     "to stop that: ginnel config set routes.native_ipv6 false"});
    }
    for (const auto index : firewall_.host.downlinks) {
      const std::string& name = firewall_.host.names.at(index);
      const bool forwards = read_net_sysctl("ipv4/conf/" + name + "/forwarding") == 1;
      if (forwards && !firewall_.host.trusted.contains(index))
        out.push_back(unshared_exit_error(name));
    }
  } else if (engine_.config().routes.kill_switch) {
    out.push_back({Errc::kUnreachable,
                   "without an exit node, the kill switch does not cover internet traffic",
                   "to cover it: ginnel route accept 0.0.0.0/0"});
  }
  return out;
}

std::optional<NetworkPlanner::Origin> NetworkPlanner::origin_of(const Address& address) const {
  if (firewall_.host.trusted.empty()) return Origin::kElsewhere;
  const std::string name = egress_interface(address);
  const auto link = std::ranges::find(network_.interfaces, name, &io::Interface::name);
  if (link == network_.interfaces.end()) return std::nullopt;
  if (!firewall_.host.trusted.contains(link->index)) return Origin::kElsewhere;
  return io::matches_interface(firewall_.scope.trusted_interfaces, name) ? Origin::kListedGuest
                                                                         : Origin::kUnlistedGuest;
}

std::optional<Error> NetworkPlanner::router_failure() const {
  if (engine_.config().routes.advertise.empty()) return std::nullopt;
  return error_with_context(
      report_.outcome.firewall ? report_.outcome.firewall : report_.outcome.forwarding,
      "cannot advertise routes");
}

std::optional<Error> NetworkPlanner::routes_failure() const {
  const bool could_leak = firewall_.scope.uses_exit && report_.outcome.firewall;
  return error_with_context(could_leak ? report_.outcome.firewall : report_.outcome.routes,
                            "cannot install accepted routes");
}

std::string NetworkPlanner::egress_interface(const Address& destination) const {
  const auto netlink = io::Netlink::open();
  const auto index = netlink ? (*netlink)->egress_interface(destination, 0) : std::nullopt;
  const auto link = std::ranges::find(network_.interfaces, index.value_or(io::InterfaceIndex()),
                                      &io::Interface::index);
  return link == network_.interfaces.end() ? "" : link->name;
}

std::map<Prefix, Error> NetworkPlanner::broken() const {
  std::map<Prefix, Error> out;
  const auto look_up = [&](const Prefix& range, const Ranges& excluded) {
    const auto address = sample_address(range, excluded);
    const std::string interface = address ? egress_interface(*address) : device();
    if (interface == device() || interface == "lo") return;
    const std::string fate = interface.empty() ? "has no route to " + range.text()
                                               : "routes " + range.text() + " to " + interface +
                                                     " instead of " + device();
    out.emplace(range, Error{Errc::kUnreachable, "the kernel " + fate,
                             "remove the route or rule responsible; see `ip route get " +
                                 address->text() + "` and `ip rule`"});
  };
  Ranges outside = overlay_lan_ranges(firewall_.host);
  outside.insert(firewall_.own.begin(), firewall_.own.end());
  for (const Prefix& range : firewall_.scope.overlay) {
    if (range.address.is_v4() || tun_.has_ipv6()) look_up(range, outside);
  }
  for (const auto& [range, router] : reported_routers_) {
    if (!is_installed(range)) continue;
    if (range == kAllIpv6 && firewall_.scope.native_ipv6) continue;
    look_up(range,
            is_exit(range) ? firewall_.host.exit_exceptions : firewall_.host.subnet_exceptions);
    if (!engine_.node().health().is_blocked(router, range)) continue;
    const std::string name = lookup_peer(engine_.node(), router).name;
    out.emplace(range, Error{Errc::kUnreachable, name + " cannot forward " + range.text(),
                             "on " + name + ": ginnel status"});
  }
  return out;
}

std::vector<Error> NetworkPlanner::forwarding_problems() const {
  std::vector<Error> out;
  for (const auto& failure : {router_failure(), routes_failure(),
                              error_with_context(report_.outcome.firewall,
                                                 "the overlay is not protected from the LAN")}) {
    if (failure) out.push_back(*failure);
  }
  if (const auto& failure = report_.iptables.failure) {
    out.push_back({failure->code, "cannot update the rules of tun.open_firewall: " + failure->text,
                   "allow what Ginnel serves yourself, and set tun.open_firewall to no"});
  }
  std::ranges::copy(report_.lan_problems, std::back_inserter(out));
  return out;
}

std::vector<Error> NetworkPlanner::problems() const {
  std::vector<Error> out = diverted_routes(engine_.node(), firewall_);
  std::ranges::move(protection_problems(firewall_), std::back_inserter(out));
  for (const io::InterfaceAddress& own : network_.addresses) {
    if (!firewall_.host.addresses.contains(own.address) ||
        !is_covered(Prefix::host(own.address), firewall_.scope.overlay))
      continue;
    const auto link = std::ranges::find(network_.interfaces, own.index, &io::Interface::index);
    if (link == network_.interfaces.end() || !PersistentDevice::is_detached(*link)) {
      out.push_back(overlay_overlap_error(own.address, firewall_.host));
    } else if (own.address.is_v4()) {
      out.emplace_back(Errc::kAddressInUse,
                       link->name + " is the device of a stopped " + link->alias +
                           ", whose routes and names remain",
                       "unless that node will start again, run `ginnel leave` with its --dir");
    }
  }
  const node::Node& node = engine_.node();
  for (const auto& [name, client] : node.clients().all()) {
    if (client.gateway != node.self().id || node.wg_clients().tunnel_of(client)) continue;
    out.push_back({Errc::kNameTaken,
                   "WireGuard client " + name + " has no tunnel: its name or key is in use here",
                   "revoke the client, and export it under another name"});
  }
  return out;
}

std::optional<Error> NetworkPlanner::missing_exit() const {
  if (exit_node() || !uses_exit(engine_)) return std::nullopt;
  return Error{Errc::kUnreachable,
               "no accepted exit node is available, so this host has no internet access",
               "ginnel route rm 0.0.0.0/0"};
}

}  // namespace ginnel::daemon

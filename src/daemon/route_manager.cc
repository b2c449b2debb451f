#include "daemon/route_manager.h"

#include "daemon/host_network/nftables.h"
#include "daemon/peers.h"
#include "io/clock.h"

namespace ginnel::daemon {
namespace {

// How often to check whether another program removed our rules or nftables table.
constexpr Nanoseconds kRouteCheckInterval = 2s;
// The firewall is checked less often, because dumping its ruleset is expensive.
constexpr Nanoseconds kFirewallCheckInterval = 60s;

std::optional<Error> error_with_context(const Result<void, Error>& done,
                                        const std::string& context) {
  if (done) return std::nullopt;
  return Error{done.error().code, context + ": " + done.error().text, done.error().hint};
}

}  // namespace

bool is_in_use(const node::Node& node, const node::RouteEntry& entry) {
  const auto used = node.routes().ranges().find(entry.range);
  return entry.is_accepted && !entry.conflict && used != node.routes().ranges().end() &&
         used->second.current == entry.router;
}

Error route_conflict_error(const Prefix& range, const node::LocalRange& local) {
  return {Errc::kAddressInUse,
          "route " + range.text() + " conflicts with the local range " + local.range.text() + " " +
              local.description,
          "if these are different subnets, renumber one of them"};
}

RouteManager::RouteManager(runtime::Engine& engine, const TunLink& tun, Callbacks callbacks)
    : engine_(engine),
      tun_(tun),
      callbacks_(std::move(callbacks)),
      journal_(engine.startup_state().store.directory(), tun.device().index()),
      router_(journal_, tun.device().name(), engine.node().local_endpoints().overlay()),
      routes_(tun.device().index()),
      alarm_(engine.loop().add_alarm([this] { reconcile(); })) {
  if (const auto network = runtime::read_host_network()) set_network(*network);
}

void RouteManager::set_network(const runtime::HostNetwork& network) {
  interfaces_ = network.interfaces;
  router_.update_lans(network.routes);
  local_.clear();
  addresses_.clear();
  const auto add = [&](const Prefix& range, io::InterfaceIndex index) {
    const auto link = std::ranges::find(interfaces_, index, &io::Interface::index);
    if (index == tun_.device().index() || !is_routable(range)) return false;
    local_.push_back({range, link == interfaces_.end() ? "as a route" : "on " + link->name});
    return true;
  };
  for (const io::Route& route : network.routes) {
    if (route.table == io::kMainTable && !route.is_default()) add(route.target, route.index);
  }
  for (const io::InterfaceAddress& own : network.addresses) {
    if (add(Prefix::host(own.address), own.index)) addresses_.insert(own.address);
  }
  update();
}

void RouteManager::update() {
  const config::Config::Routes& config = engine_.config().routes;
  update_router();
  node::RoutePolicy policy{.accept = config.accept, .local = local_};
  for (const AdvertisedRoute& route : config.advertise) {
    if (!router_failure_) policy.advertised.push_back(route.range);
  }
  engine_.node().routes().set_policy(io::now(), std::move(policy));
  if (!config.accept.empty()) journal_.begin();
  routes_failure_ =
      error_with_context(routes_.set(desired_routes()), "cannot install accepted routes");
  report_router_changes();
  if (config.advertise.empty() && config.accept.empty()) return;
  if (!std::exchange(is_checking_, true))
    engine_.loop().set(alarm_, io::now() + kRouteCheckInterval);
}

void RouteManager::update_router() {
  const std::vector<AdvertisedRoute>& own = engine_.config().routes.advertise;
  router_failure_ = error_with_context(router_.set(own, interfaces_), "cannot advertise routes");
  if (own.empty()) {
    blocking_table_.clear();
    next_firewall_check_ = {};
  } else if (io::now() >= next_firewall_check_) {
    blocking_table_ = find_blocking_table(tun_.device().name());
    next_firewall_check_ = io::now() + kFirewallCheckInterval;
  }
}

// With an exit rule, both address families are routed into the tunnel even when no exit node is
// available, so that traffic cannot leak. DNS is exempt while no hub is reachable, since it may be
// needed to find one.
HostRoutes::Desired RouteManager::desired_routes() const {
  const node::Node& node = engine_.node();
  HostRoutes::Desired out;
  for (const node::RouteEntry& entry : node.routes().entries()) {
    if (is_in_use(node, entry)) out.ranges.insert(entry.range);
  }
  if (std::ranges::any_of(engine_.config().routes.accept, &AcceptRule::is_for_exit)) {
    out.ranges.insert({kAllIpv4, kAllIpv6});
    out.bypass_sources = addresses_;
    out.bypass_dns = !node.is_hub() && !node.hub_client().has_online_hub();
  }
  if (!out.ranges.empty() && !tun_.families().v6) {
    std::erase_if(out.ranges, [](const Prefix& range) { return !range.address.is_v4(); });
  }
  return out;
}

void RouteManager::report_router_changes() {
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

void RouteManager::reconcile() {
  is_checking_ = false;
  update();
  const std::string table_drift = router_.drift();
  const std::string drift = table_drift.empty() ? routes_.drift() : table_drift;
  // Always restore the table: without it the host would forward everything.
  if (!table_drift.empty()) (void)router_.restore();
  if (drift.empty()) {
    reconciler_.handle_intact(io::now());
  } else if (reconciler_.handle_drift(io::now(), drift)) {
    (void)routes_.apply();
  }
  while (const auto notice = reconciler_.poll_notice()) callbacks_.on_drift(*notice);
}

std::vector<Error> RouteManager::problems() const {
  std::vector<Error> out;
  if (router_failure_) out.push_back(*router_failure_);
  if (routes_failure_) out.push_back(*routes_failure_);
  if (!blocking_table_.empty()) {
    out.push_back({Errc::kDenied,
                   "the host firewall (table " + blocking_table_ + ") drops forwarded packets",
                   "in its forward chain, accept packets to and from " + tun_.device().name()});
  }
  for (const wire::WgClient& peer : engine_.node().wg_clients().advertised_clients(io::now())) {
    const node::KnownWgClient* wg_client = engine_.node().clients().find(peer.name);
    if (wg_client && wg_client->via == engine_.node().self().id) continue;
    out.push_back(
        {Errc::kNameTaken,
         "WireGuard client " + peer.name +
             " can only reach this node: no hub has granted its name and addresses",
         "if an up-to-date hub is online, revoke the client and export it under another name"});
  }
  const bool has_exit =
      reported_routers_.contains(kAllIpv4) || reported_routers_.contains(kAllIpv6);
  if (!has_exit && std::ranges::any_of(engine_.config().routes.accept, &AcceptRule::is_for_exit)) {
    out.push_back({Errc::kUnreachable,
                   "no accepted exit node is available, so this host has no internet access",
                   "ginnel route rm 0.0.0.0/0"});
  }
  return out;
}

}  // namespace ginnel::daemon

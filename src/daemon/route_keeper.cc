#include "daemon/route_keeper.h"

#include "daemon/host_network/nftables.h"
#include "daemon/peers.h"
#include "io/clock.h"

namespace ginnel::runtime {
namespace {

// How soon we notice that another program has removed our rules or our nftables table.
constexpr Nanoseconds kRouteCheckInterval = 2s;
// Reading the whole firewall takes longer.
constexpr Nanoseconds kFirewallLookInterval = 60s;

std::optional<Error> failure_of(const Result<void, Error>& done, const std::string& outcome) {
  if (done) return std::nullopt;
  return Error{done.error().code, outcome + ": " + done.error().text, done.error().hint};
}

}  // namespace

bool is_in_use(const node::Node& node, const node::RouteRow& row) {
  const auto used = node.routes().ranges().find(row.range);
  return row.is_accepted && !row.clash && used != node.routes().ranges().end() &&
         used->second.current == row.router;
}

Error route_clash(const Prefix& range, const node::LocalRange& local) {
  return {Errc::kAddressInUse,
          "the route " + range.text() + " cannot be used here: this host has " +
              local.range.text() + " " + local.where,
          "if these are two different subnets, give one of them other addresses"};
}

RouteKeeper::RouteKeeper(Engine& engine, const TunLink& tun, Tell tell)
    : engine_(engine),
      tun_(tun),
      tell_(std::move(tell)),
      journal_(engine.prepared().store.folder(), tun.device().index()),
      router_(journal_, tun.device().name(), engine.node().place().overlay()),
      routes_(tun.device().index()),
      alarm_(engine.loop().add_alarm([this] { check(); })) {
  if (const auto network = read_host_network()) set_network(*network);
}

void RouteKeeper::set_network(const HostNetwork& network) {
  interfaces_ = network.interfaces;
  router_.note_lans(network.routes);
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

void RouteKeeper::update() {
  const config::Config::Routes& config = engine_.config().routes;
  update_router();
  node::RoutePolicy policy{.accept = config.accept, .local = local_};
  for (const OwnRoute& route : config.advertise) {
    if (!router_failure_) policy.advertised.push_back(route.range);
  }
  engine_.node().routes().set_policy(io::now(), std::move(policy));
  if (!config.accept.empty()) journal_.begin();
  routes_failure_ = failure_of(routes_.set(wanted()), "accepted routes are not used");
  tell_routers();
  if (config.advertise.empty() && config.accept.empty()) return;
  if (!std::exchange(is_checking_, true))
    engine_.loop().set(alarm_, io::now() + kRouteCheckInterval);
}

void RouteKeeper::update_router() {
  const std::vector<OwnRoute>& own = engine_.config().routes.advertise;
  router_failure_ = failure_of(router_.set(own, interfaces_), "this node offers no routes");
  if (own.empty()) {
    blocking_table_.clear();
    next_firewall_look_ = {};
  } else if (io::now() >= next_firewall_look_) {
    blocking_table_ = table_that_blocks(tun_.device().name());
    next_firewall_look_ = io::now() + kFirewallLookInterval;
  }
}

// With a rule for an exit, both families lead into the tunnel, also while no exit is there. So
// nothing leaves by the local network by accident. Only DNS does while all hubs are lost, since we
// may need it to find them.
HostRoutes::Wanted RouteKeeper::wanted() const {
  const node::Node& node = engine_.node();
  HostRoutes::Wanted out;
  for (const node::RouteRow& row : node.routes().rows()) {
    if (is_in_use(node, row)) out.ranges.insert(row.range);
  }
  if (std::ranges::any_of(engine_.config().routes.accept, &AcceptRule::is_for_exit)) {
    out.ranges.insert({kAllIpv4, kAllIpv6});
    out.outside = addresses_;
    out.dns_is_outside = !node.is_hub() && !node.attachment().has_online_hub();
  }
  if (!out.ranges.empty() && !tun_.families().v6) {
    std::erase_if(out.ranges, [](const Prefix& range) { return !range.address.is_v4(); });
  }
  return out;
}

void RouteKeeper::tell_routers() {
  std::map<Prefix, Id> before = std::exchange(told_, {});
  for (const node::RouteRow& row : engine_.node().routes().rows()) {
    if (!is_in_use(engine_.node(), row)) continue;
    told_[row.range] = row.router;
    if (before[row.range] == row.router) continue;
    tell_.route(row.range.text() + " is reached via " + info_of(engine_.node(), row.router).name);
  }
  for (const auto& [range, router] : before) {
    if (!told_.contains(range)) tell_.route(range.text() + " is no longer reached via a router");
  }
}

void RouteKeeper::check() {
  is_checking_ = false;
  update();
  const std::string lost_table = router_.loss();
  const std::string loss = lost_table.empty() ? routes_.loss() : lost_table;
  // We never give up on the table: without it the host would forward everything.
  if (!lost_table.empty()) (void)router_.put_back();
  if (loss.empty()) {
    upkeep_.handle_intact(io::now());
  } else if (upkeep_.handle_loss(io::now(), loss)) {
    (void)routes_.put_back();
  }
  while (const auto news = upkeep_.poll_news()) tell_.upkeep(*news);
}

std::vector<Error> RouteKeeper::troubles() const {
  std::vector<Error> out;
  if (router_failure_) out.push_back(*router_failure_);
  if (routes_failure_) out.push_back(*routes_failure_);
  if (!blocking_table_.empty()) {
    out.push_back(
        {Errc::kDenied,
         "the firewall of this host (table " + blocking_table_ + ") drops forwarded packets",
         "let its forward chain accept packets from and to " + tun_.device().name()});
  }
  for (const config::WireguardPeer& peer : engine_.config().wireguard_peers) {
    const node::KnownGuest* guest = engine_.node().guests().find(peer.name);
    if (!peer.is_guest || (guest && guest->via == engine_.node().self().id)) continue;
    out.push_back(
        {Errc::kNameTaken,
         "the WireGuard peer " + peer.name +
             " reaches only this node: no hub has granted its name and addresses",
         "if a hub of this version is online, revoke it and export it under another name"});
  }
  const bool has_exit = told_.contains(kAllIpv4) || told_.contains(kAllIpv6);
  if (!has_exit && std::ranges::any_of(engine_.config().routes.accept, &AcceptRule::is_for_exit)) {
    out.push_back({Errc::kUnreachable, "no accepted exit is offered, so this host has no internet",
                   "ginnel route rm 0.0.0.0/0"});
  }
  return out;
}

}  // namespace ginnel::runtime

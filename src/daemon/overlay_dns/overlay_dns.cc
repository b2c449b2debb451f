#include "daemon/overlay_dns/overlay_dns.h"

#include "base/internet.h"
#include "base/route_rule.h"
#include "daemon/dns/hosts_file.h"
#include "daemon/host_network/conntrack.h"
#include "daemon/routing/network_planner.h"
#include "io/clock.h"
#include "node/client_dns.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/reporting/status_view.h"
#include "node/routing/acl/acl_enforcer.h"

namespace ginnel::daemon {
namespace {

// How long a failed query shows that its domain is in use.
constexpr Nanoseconds kMissedDomainLifetime = 5min;

// The C library reads all of /etc/hosts for each lookup.
constexpr std::size_t kOfflineMembersMax = 4096;

// A client's exit node applies to its queries only if its packets go there too.
const node::RouteTable::Route* route_for_query(const node::Node& node, const Address& client,
                                               const Address& resolver) {
  const node::RouteTable::Route* route = node.routes().find_route(resolver, client);
  const bool is_unused = route && is_exit(route->first) && !node::has_full_tunnel(node, client);
  return is_unused ? node.routes().find_route(resolver) : route;
}

// read_resolv_conf() skips an address with a zone.
bool has_only_link_local_resolvers() {
  return read_resolv_conf("/etc/resolv.conf").empty() &&
         read_system_file("/etc/resolv.conf").contains("fe80:");
}

}  // namespace

void OverlayDns::open() {
  saved_tags_.load();
  relay_.emplace(engine_, DnsRelay::Options{std::bind_front(&OverlayDns::names, this),
                                            [this] { return routes_ != nullptr; }});
}

std::optional<NameTable::Member> OverlayDns::member(const std::string& name) const {
  const node::Node& node = engine_.node();
  if (wire::is_tag_target(name)) {
    NameTable::Member service;
    for (const node::PeerRecord* record : node.service_members(name))
      std::ranges::copy(record->addresses, std::back_inserter(service.addresses));
    return service.addresses.empty() ? std::nullopt : std::optional(service);
  }
  const auto holder = node.holder_of(name);
  if (!holder) return std::nullopt;
  if (holder->id == node.self().id) return NameTable::Member{holder->addresses};
  // In a shared-secret network, any member can sign for a name.
  const bool has_admins = !node.authority().uses_shared_secret();
  const node::Pins::Entry* pin = node.pins().find(holder->id);
  if (pin && !node.is_allowed(holder->id)) return std::nullopt;
  const bool is_assigned =
      has_admins && (!pin || node.authority().is_name_approved(pin->provenance));
  return NameTable::Member{holder->addresses, is_assigned || may_reach(name, *holder)};
}

// A member can choose the name of a host on the LAN. It must not thereby take that name from the
// nodes that have nothing to do with it.
bool OverlayDns::may_reach(const std::string& name, const node::NameHolder& holder) const {
  const node::Node& node = engine_.node();
  const node::AclEnforcer& access = node.access();
  if (!access.access_policy()) return true;
  acl::Principal to{.id = holder.id, .name = name, .addresses = holder.addresses};
  if (node.directory().find(holder.id)) {
    to = access.principal_of(holder.id);
  } else if (const node::Pins::Entry* pin = node.pins().find(holder.id)) {
    to.tags = saved_tags_.of(holder.id);
    to.former_ids = pin->provenance.predecessors;
    to.owner = node.authority().tenure_of(pin->provenance).owner.name;
  } else if (const auto client = access.find_principal(name)) {
    to = *client;
  }
  const acl::Principal from = access.principal_of(node.self().id);
  const auto carries_ip = [](const acl::Service& service) {
    return service.kind == acl::Service::Kind::kAny || service.kind == acl::Service::Kind::kIp;
  };
  const auto allows = [&](const acl::Rules& rules) {
    return rules.empty() || std::ranges::any_of(rules, [&](const acl::Rule& rule) {
             return std::ranges::any_of(rule.what, carries_ip) && rule.connects(from, to);
           });
  };
  const acl::Policy& policy = access.access_policy()->filter.policy();
  return allows(policy.network) && allows(policy.local);
}

wire::DnsSettings::ByName<NameTable::Member> OverlayDns::offline_members() const {
  const node::Node& node = engine_.node();
  wire::DnsSettings::ByName<NameTable::Member> out;
  for (const auto& [address, id] : node.pins().addresses()) {
    if (out.size() == kOfflineMembersMax) break;
    if (!address.is_v4() || id == node.self().id || node.directory().find(id)) continue;
    const std::string name = node.pins().name_of(id);
    if (auto found = member(name)) out[name] = *std::move(found);
  }
  return out;
}

bool OverlayDns::check_offline_members() {
  const node::Node& node = engine_.node();
  saved_tags_.save();
  const std::pair current(node.authority().set().additions(), node.pins().size());
  if (std::exchange(records_and_pins_, current) == current) return false;
  const auto before = std::exchange(offline_members_, offline_members());
  return std::exchange(has_lost_peer_, false) || before != offline_members_;
}

void OverlayDns::invalidate() {
  names_.reset();
  peer_names_.clear();
  tagged_.clear();
  for (const std::string& tag : engine_.node().dns().service_tags()) tagged_[tag];
  for (const auto& [id, peer] : engine_.node().directory().peers()) {
    peer_names_[id] = peer.record.name;
    saved_tags_.update(id);
    for (auto& [tag, ids] : tagged_) {
      if (has_tag(peer.record.tags, tag)) ids.insert(id);
    }
  }
}

std::optional<std::set<std::string>> OverlayDns::update_peer(const Id& id) {
  const node::Node& node = engine_.node();
  const node::Peer* peer = node.directory().find(id);
  const auto before = peer_names_.extract(id);
  saved_tags_.update(id);
  has_lost_peer_ |= !peer;
  // The names of WireGuard clients come and go with their gateway.
  const auto is_client = [&](const auto& entry) { return entry.second.gateway == id; };
  if ((!peer || !before) && std::ranges::any_of(node.wg_clients().clients().all(), is_client))
    return std::nullopt;
  std::set<std::string> out;
  if (before) out.insert(before.mapped());
  if (peer) out.insert(peer_names_[id] = peer->record.name);
  for (auto& [tag, ids] : tagged_) {
    const bool is_member = peer && has_tag(peer->record.tags, tag);
    if (ids.erase(id) > 0 || is_member) out.insert(tag);
    if (is_member) ids.insert(id);
  }
  for (const std::string& name : out) {
    if (names_) names_->set_member(name, member(name));
  }
  return out;
}

NameTable::Sources OverlayDns::sources() const {
  const node::Node& node = engine_.node();
  const auto hubs = runtime::standing_addresses(
      runtime::hub_sources(engine_.config(), engine_.startup_state().identity.enrollment),
      node.authority());
  const auto proxy = engine_.proxy();
  NameTable::Sources out{offline_members(), node.dns(), node.local_endpoints().overlay(),
                         underlay_names(hubs, proxy ? proxy->host_port : "")};
  const auto add = [&](const std::string& name) {
    if (auto found = member(name)) out.members[name] = *std::move(found);
  };
  add(node.self().name);
  for (const PeerInfo& peer : node.status().snapshot(io::now()).peers) add(peer.name);
  for (const std::string& tag : node.dns().service_tags()) add(tag);
  for (const auto& [id, hosts] : node.hub_client().learned_hosts())
    out.underlay_names.merge(underlay_names({runtime::HubSource{.addresses = hosts}}, ""));
  // An office's resolver would return the internal address of these endpoints.
  if (const auto& hub = engine_.config().hub) {
    for (const config::HubAddress& own : hub->public_addresses) out.underlay_names.insert(own.host);
  }
  for (const config::WireguardPeer& peer : engine_.config().wireguard_peers) {
    if (peer.endpoint) out.underlay_names.insert(peer.endpoint->host);
  }
  return out;
}

const NameTable& OverlayDns::names() const {
  if (!names_) names_.emplace(engine_.startup_state().identity.enrollment.network_name, sources());
  return *names_;
}

bool OverlayDns::look_up(const NameTable& table, const std::string& name) {
  const auto missing = table.missing_member(name);
  if (!missing || *missing == answered_) return true;
  if (awaited_.contains(*missing)) return false;
  const auto resume = [this, missing](Instant) {
    answered_ = awaited_.extract(*missing).value();
    for (const auto& each : servers_) each->resume();
    resume_();
    answered_.clear();
  };
  if (!lookups_.defer(engine_.node().lookups(), io::now(), {{*missing}}, resume)) return true;
  awaited_.insert(*missing);
  return false;
}

// A query for a private address without a route would go to the default gateway, which could read
// and answer it.
bool OverlayDns::has_route_to(const Address& resolver) const {
  const node::Node& node = engine_.node();
  const auto is_in = [&](const Prefix& range) {
    return !is_exit(range) && covers(range, Prefix::host(resolver));
  };
  const auto is_routed = [&](const node::RouteEntry& entry) {
    if (routes_ && !routes_->is_installed(entry.range)) return false;
    return is_in(entry.range) && is_in_use(node, entry);
  };
  const node::RoutePolicy& policy = node.routes().policy();
  if (std::ranges::any_of(policy.advertised, is_in)) return true;
  if (routes_ && std::ranges::any_of(routes_->layout().trusted_ranges, is_in)) return true;
  // This host is in the office, or on a LAN that imitates it.
  if (std::ranges::any_of(policy.local, is_in, &node::LocalRange::range))
    return !uses_exit(engine_) && !engine_.config().routes.kill_switch;
  return is_public(resolver) || std::ranges::any_of(node.routes().entries(), is_routed) ||
         std::ranges::any_of(node.local_endpoints().overlay(), is_in) ||
         node.wg_clients().find_by_address(resolver);
}

// The packet filter sees only this node's address, so it cannot check a forwarded query.
bool OverlayDns::is_allowed(const Address& client, const Endpoint& resolver) const {
  return node::allows_flow(engine_.node(), client, resolver, acl::kUdp);
}

bool OverlayDns::is_wg_client(const Address& address) const {
  const node::Session* tunnel = engine_.node().wg_clients().find_by_address(address);
  return tunnel && tunnel->has_mesh_access();
}

// The node to which a packet from `client` would go next. Unset if it would not enter a tunnel.
std::optional<Id> OverlayDns::next_hop(const Address& client, const Address& resolver) const {
  const node::Node& node = engine_.node();
  if (const node::Peer* member = node.directory().find_address(resolver)) return member->record.id;
  const node::RouteTable::Route* route = route_for_query(node, client, resolver);
  if (!route || route->second.all.empty()) return std::nullopt;
  if (is_exit(route->first) && !is_public(resolver)) return std::nullopt;
  return route->second.current;
}

bool OverlayDns::may_forward(const Address& client, const Endpoint& resolver) const {
  if (is_local_client(client)) return has_route_to(resolver.address);
  if (!is_allowed(client, resolver)) return false;
  if (!is_wg_client(client)) return has_route_to(resolver.address);
  if (next_hop(client, resolver.address)) return true;
  // While a client's exit node is missing, its queries must not leave from this host instead.
  const bool belongs_to_exit =
      is_public(resolver.address) && route_for_query(engine_.node(), client, resolver.address);
  return !belongs_to_exit && has_route_to(resolver.address);
}

// A client to which the policy assigns another exit node resolves public names there, or nowhere.
std::optional<std::vector<Endpoint>> OverlayDns::exit_resolvers(const Address& client) const {
  const node::Node& node = engine_.node();
  if (!node::has_full_tunnel(node, client)) return std::nullopt;
  if (node.access().network().denies_all()) return std::vector<Endpoint>();  // its exit is unknown
  const node::ClientRoutes* own = node.routes().routes_of(client);
  if (!own || !own->has_exit_rule() || std::ranges::any_of(own->settings().via_gateway, is_exit))
    return std::nullopt;
  std::vector<Endpoint> out;
  for (const Prefix& all : {kAllIpv4, kAllIpv6}) {
    const auto route = own->table().ranges().find(all);
    if (route == own->table().ranges().end()) continue;
    if (const node::Peer* exit = node.directory().find(route->second.current))
      out.push_back({exit->record.addresses.front(), kOverlayDnsPort});
  }
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

// True if a socket of this host takes the client's way, and both may use it. That saves a hop
// through the other daemon.
bool OverlayDns::can_query_directly(const Address& client, const Endpoint& resolver,
                                    dns::Transport transport) const {
  const node::Node& node = engine_.node();
  const std::uint8_t protocol = transport == dns::Transport::kTcp ? acl::kTcp : acl::kUdp;
  const Address& self = node.self().addresses.front();
  return next_hop(self, resolver.address) == next_hop(client, resolver.address) &&
         has_route_to(resolver.address) && node::allows_flow(node, self, resolver, protocol) &&
         node::allows_flow(node, client, resolver, protocol);
}

UpstreamQuery::Relay OverlayDns::relay_for(const Address& client) {
  if (!is_wg_client(client)) return {};
  return [this, client](const Endpoint& resolver, dns::Transport transport, ConstBytes request,
                        UpstreamQuery::Done done) -> std::shared_ptr<void> {
    const std::optional<Id> via = next_hop(client, resolver.address);
    // A client sends no packets while its names do not resolve, so its queries must start a
    // failover.
    if (via) engine_.node().routes().record_use(io::now(), *via);
    if (can_query_directly(client, resolver, transport)) return nullptr;
    // Without a next hop, the resolver is on this host's LAN, or is a public one. If the route has
    // gone since the query arrived, the request fails for want of a peer.
    if (!via && may_forward(client, resolver)) return nullptr;
    return relay_->send(via.value_or(Id()),
                        {client, resolver, transport == dns::Transport::kTcp, request},
                        std::move(done));
  };
}

std::vector<ResolverProblem> OverlayDns::split_problems() const {
  std::vector<ResolverProblem> out;
  // It is no fault if the policy gives the route only to a gateway's clients.
  const std::vector<Prefix> clients = engine_.node().wg_clients().served_addresses();
  const auto is_usable = [&](const Endpoint& resolver) {
    const auto has_route = [&](const Prefix& client) {
      return next_hop(client.address, resolver.address).has_value();
    };
    return has_route_to(resolver.address) || std::ranges::any_of(clients, has_route);
  };
  for (const auto& [domain, resolvers] : engine_.node().dns().split) {
    if (!missed_until_.contains(domain) || std::ranges::any_of(resolvers, is_usable)) continue;
    const Error error{Errc::kUnreachable,
                      "names in " + domain +
                          " do not resolve: no active route leads to its resolver " +
                          resolvers.front().address.text(),
                      "see `ginnel route ls`, and accept a route if there is none"};
    out.push_back({error, resolvers.front().address});
  }
  return out;
}

// It is no fault if the access rules keep this node from a resolver.
void OverlayDns::check_resolvers(bool forwards_queries) {
  std::erase_if(missed_until_, [](const auto& entry) { return entry.second <= io::now(); });
  if (!forwards_queries) return monitor_.reset();
  SplitMonitor::Domains domains = engine_.node().dns().split;
  const auto is_unusable = [&](const Endpoint& resolver) {
    return !has_route_to(resolver.address) ||
           !is_allowed(engine_.node().self().addresses.front(), resolver);
  };
  for (auto& [domain, resolvers] : domains) std::erase_if(resolvers, is_unusable);
  if (is_exit_node() && missed_until_.contains(kInternetDomain))
    domains.emplace(kInternetDomain, host_resolvers());
  if (!monitor_) monitor_.emplace(engine_.loop());
  monitor_->check(domains);
}

void OverlayDns::handle_no_response(const std::string& name) {
  std::string missed;  // the longest matching domain
  for (const auto& [domain, resolvers] : engine_.node().dns().split) {
    if (wire::is_in_domain(name, domain) && domain.size() > missed.size()) missed = domain;
  }
  if (missed.empty()) missed = kInternetDomain;
  missed_until_[missed] = io::now() + kMissedDomainLifetime;
  if (monitor_) monitor_->suspect(missed);
}

std::optional<Error> OverlayDns::resolver_error() const {
  const node::Node& node = engine_.node();
  const auto is_hidden = [&](const Address& server) {
    if (!any_covers(node.local_endpoints().overlay(), Prefix::host(server))) return false;
    // Pins also cover offline members, and routes cover other nodes' WireGuard clients.
    const bool is_member = node.pins().addresses().contains(server) ||
                           node.resolve(server.text()) || node.routes().has_route(server) ||
                           node.wg_clients().find_by_address(server);
    return !is_member && routes_ && routes_->egress_interface(server) == routes_->device();
  };
  for (const Address& server : host_resolver_addresses()) {
    if (!is_hidden(server)) continue;
    return Error{Errc::kAddressInUse, "the overlay hides this host's DNS server " + server.text(),
                 "use another DNS server, or create the network with a different --cidr"};
  }
  return std::nullopt;
}

std::optional<ResolverProblem> OverlayDns::silent_resolver() const {
  return monitor_ ? monitor_->failure() : std::nullopt;
}

bool OverlayDns::is_exit_node() const {
  return std::ranges::any_of(engine_.config().routes.advertise, is_exit, &AdvertisedRoute::range);
}

bool OverlayDns::is_local_client(const Address& client) const {
  using enum NetworkPlanner::Origin;
  return std::ranges::count(engine_.node().self().addresses, client) > 0 ||
         (routes_ && routes_->serves_guests() &&
          routes_->origin_of(client).value_or(kElsewhere) != kElsewhere);
}

// A guest's bridge may be isolated on purpose, and forwarded queries can carry data out of it.
bool OverlayDns::may_recurse(const Address& client) const {
  using enum NetworkPlanner::Origin;
  return std::ranges::count(engine_.node().self().addresses, client) > 0 || !routes_ ||
         routes_->origin_of(client).value_or(kUnlistedGuest) != kUnlistedGuest;
}

std::optional<Error> OverlayDns::redirection_error() const {
  if (!serves_host_ || !routes_) return std::nullopt;
  std::optional<Error> cause = failure_ ? failure_ : routes_->redirection_failure();
  if (!cause && has_only_link_local_resolvers())
    cause = Error{Errc::kUnreachable, "this host has only link-local DNS servers", ""};
  if (!cause) return std::nullopt;
  return Error{Errc::kUnreachable,
               "queries for split domains go to this host's usual DNS servers: " + cause->text,
               "install systemd-resolved"};
}

bool OverlayDns::is_needed() const {
  if (routes_ && (routes_->serves_guests() || serves_host_)) return true;
  return is_exit_node() || engine_.node().wg_clients().is_gateway();
}

void OverlayDns::update(const std::vector<Address>& addresses) {
  update_servers(addresses);
  std::set<Address> listening;
  for (const auto& each : servers_) listening.insert(each->local().address);
  if (!routes_) return;
  routes_->set_dns_addresses(std::move(listening));
  routes_->set_redirects_dns(serves_host_);
}

void OverlayDns::update_servers(const std::vector<Address>& addresses) {
  failure_.reset();
  if (!is_needed()) return servers_.clear();
  if (server() && std::ranges::count(addresses, server()->local().address) == 0) servers_.clear();
  std::optional<Error> error;
  if (addresses.empty()) error = Error{Errc::kNoTun, "no TUN device", ""};
  while (!error && servers_.size() < addresses.size()) {
    if (auto opened = open_server(addresses[servers_.size()])) {
      servers_.push_back(*std::move(opened));
    } else {
      error = opened.error();
    }
  }
  // The second address is missing if the host has no IPv6.
  if (error && servers_.empty()) {
    failure_ = {
        error->code,
        "DNS for containers, WireGuard clients and exit node users is unavailable: " + error->text,
        "it requires a TUN device and a free port " + std::to_string(kOverlayDnsPort) +
            " on the overlay address"};
  }
}

// On an exit node, the firewall and the access rules decide which packets reach the socket.
Result<std::unique_ptr<DnsServer>, Error> OverlayDns::open_server(const Address& address) {
  const auto is_client = [this](const Address& source) {
    if (std::ranges::any_of(engine_.node().routes().policy().advertised, is_exit)) return true;
    const node::Session* peer = engine_.node().wg_clients().find_by_address(source);
    return peer ? peer->has_mesh_access() : is_local_client(source);
  };
  // A program may have chosen its server, and a local resolver's queries must not return to it.
  const auto original_server = [address](const Endpoint& client, dns::Transport transport) {
    if (client.address != address) return std::optional<Endpoint>();
    const auto found = original_destination(
        transport == dns::Transport::kTcp ? io::Transport::kTcp : io::Transport::kUdp, client,
        {address, kOverlayDnsPort});
    return found && found->port == kDnsPort ? found : std::nullopt;
  };
  return DnsServer::open(
      engine_.loop(),
      {.bind = {address, kOverlayDnsPort},
       .names = std::bind_front(&OverlayDns::names, this),
       .is_client = is_client,
       .may_forward = std::bind_front(&OverlayDns::may_forward, this),
       .host_resolvers = host_resolvers,
       .may_recurse = std::bind_front(&OverlayDns::may_recurse, this),
       .on_no_response = std::bind_front(&OverlayDns::handle_no_response, this),
       .prepare = [this](const std::string& name) { return look_up(names(), name); },
       .exit_resolvers = std::bind_front(&OverlayDns::exit_resolvers, this),
       .relay_for = std::bind_front(&OverlayDns::relay_for, this),
       .original_server = original_server});
}

}  // namespace ginnel::daemon

// Engine: host integration (interfaces, clocks and DNS).
#include <algorithm>

#include "config/values.h"
#include "io/clock.h"
#include "io/underlay.h"
#include "node/node.h"
#include "node/paths/hub_client/hub_client.h"
#include "node/routing/wg_clients/wg_client_manager.h"
#include "runtime/engine/engine.h"
#include "store/enrollment.h"

namespace ginnel::runtime {
namespace {

constexpr Nanoseconds kWallSyncInterval = 30s;
// Wall clock steps of at least this size are reported immediately. Smaller ones wait for the
// periodic sync.
constexpr Nanoseconds kClockStepThreshold = 1s;
// Shorter suspends are ignored: they break no paths or NAT mappings, and may be measurement noise
// from reading two clocks.
constexpr Nanoseconds kSuspendThreshold = 1s;

bool is_bound_to(const Endpoint& socket, const Address& address) {
  if (!socket.address.is_unspecified()) return socket.address == address;
  return address.is_v4() || !socket.address.is_v4();
}

// Returns true if the kernel would send IPv6 through a standby uplink, and no hub depends on that.
bool is_ipv6_only_on_standby(const node::Node& node, const std::vector<path::Uplink>& uplinks) {
  const std::size_t selected = node.local_endpoints().selected_uplink();
  if (node.is_hub() || selected >= uplinks.size() || uplinks[selected].source_for(Address{}))
    return false;
  const auto is_dual_stack = [](const path::Uplink& uplink) {
    return uplink.source_for(Address{}) && uplink.source_for(Address::v4(0));
  };
  const auto has_ipv4 = [](const auto& hub) {
    return std::ranges::any_of(node::HubClient::endpoints_of(*hub.second), &Address::is_v4,
                               &Endpoint::address);
  };
  return std::ranges::any_of(uplinks, is_dual_stack) && !node.sessions().hubs().empty() &&
         std::ranges::all_of(node.sessions().hubs(), has_ipv4);
}

}  // namespace

std::vector<HubSource> Engine::hub_sources() const {
  return runtime::hub_sources(config(), startup_state_.identity.enrollment);
}

// Includes only literal addresses; watch_hub_names() supplies the rest.
std::vector<node::HubAddress> Engine::hub_addresses() const {
  std::vector<node::HubAddress> out;
  for (const HubSource& hub : hub_sources()) {
    node::HubAddress& entry = out.emplace_back();
    entry.key = hub.key;
    for (const std::string& text : hub.addresses) {
      if (entry.text.empty()) entry.text = text;
      if (const auto literal = Endpoint::parse(text)) entry.endpoints.push_back(*literal);
    }
  }
  return out;
}

// If a sandbox blocks netlink, the node falls back to the addresses that hubs observe.
void Engine::watch_host() {
  watch_hub_names();
  watch_learned_hub_names();
  watch_own_names();
  watch_wg_client_names();
  start_port_mapping();
  wall_alarm_ = loop_->add_alarm([this] { sync_wall_clock(); });
  sync_wall_clock();
  auto watch = NetworkWatch::start(
      *loop_, [this](const HostNetwork& network) { apply_host_network(network); });
  if (watch) network_ = *std::move(watch);
}

void Engine::start_port_mapping() {
  const crypto::Digest secret =
      crypto::hmac(startup_state_.identity.identity.bytes(), {bytes_of("ginnel port mapping")});
  port_.emplace(*loop_, *node_, ForwardedPort::Options{config(), local(), secret, resolver_mode_},
                [this](node::Notice notice) { post_notice(std::move(notice)); });
}

// On a proxy-only network, resolving a hub may hang for many seconds. So resolve the proxy first,
// and dial hubs through it without waiting for DNS.
void Engine::watch_hub_names() {
  std::vector<std::vector<std::string>> names(1);
  if (tcp_transport_ && tcp_transport_->planner().proxy())
    names[0] = {tcp_transport_->planner().proxy()->host_port};
  for (HubSource& hub : hub_sources()) names.push_back(std::move(hub.addresses));
  const auto on_resolved = [this, names](std::size_t i, std::vector<Endpoint> resolved) {
    if (i == 0) return tcp_transport_->planner().set_proxy_endpoints(std::move(resolved));
    node_->set_hub_endpoints(io::now(), i - 1, register_tcp_names(names[i], std::move(resolved)));
  };
  for (std::size_t i = 1; i < names.size() && !names[0].empty(); ++i) on_resolved(i, {});
  hub_resolver_.emplace(*loop_, names, resolver_mode_, on_resolved);
}

void Engine::watch_learned_hub_names() {
  std::vector<Id> hubs;
  std::vector<std::vector<std::string>> names;
  for (auto& [id, hosts] : node_->hub_client().learned_hosts()) {
    hubs.push_back(id);
    names.push_back(std::move(hosts));
  }
  const auto on_resolved = [this, hubs, names](std::size_t i, std::vector<Endpoint> resolved) {
    node_->set_learned_hub_endpoints(io::now(), hubs[i],
                                     register_tcp_names(names[i], std::move(resolved)));
  };
  for (std::size_t i = 0; i < names.size() && proxy(); ++i) on_resolved(i, {});
  learned_resolver_.emplace(*loop_, names, resolver_mode_, on_resolved);
  learned_resolver_->set_urgent(!node_->hub_client().has_all_hubs());
}

void Engine::watch_own_names() {
  if (!config().hub) return;
  const auto& addresses = config().hub->public_addresses;
  advertised_.emplace(addresses, local());
  publish_endpoints();
  std::vector<std::vector<std::string>> names;
  for (const config::HubAddress& address : addresses)
    names.push_back({config::format_hub_address(address)});
  own_resolver_.emplace(*loop_, names, resolver_mode_,
                        [this](std::size_t i, std::vector<Endpoint> resolved) {
                          advertised_->set_resolved(i, std::move(resolved));
                          publish_endpoints();
                        });
}

void Engine::publish_endpoints() {
  node_->set_public_endpoints(io::now(), advertised_->endpoints(), advertised_->alternate_texts());
}

void Engine::watch_wg_client_names() {
  std::vector<std::string> clients;
  std::vector<std::vector<std::string>> names;
  for (const config::WireguardPeer& peer : config().wireguard_peers) {
    if (!peer.endpoint) continue;
    clients.push_back(peer.name);
    names.push_back({config::format_hub_address(*peer.endpoint)});
  }
  const auto on_resolved = [this, clients](std::size_t i, const std::vector<Endpoint>& resolved) {
    node::WgClientManager& manager = node_->wg_clients();
    manager.set_resolved(io::now(), clients[i], resolved);
    wg_client_resolver_->set_urgent(std::ranges::any_of(clients, [&](const std::string& name) {
      const node::Session* session = manager.find_name(name);
      return session && !node::WgClientManager::is_online(io::now(), *session);
    }));
  };
  wg_client_resolver_.emplace(*loop_, names, resolver_mode_, on_resolved);
}

void Engine::watch_nat64(const HostNetwork& network) {
  if (!is_ipv6_only(network)) {
    nat64_resolver_.reset();
    return node_->set_nat64(io::now(), {});
  }
  if (nat64_resolver_) return nat64_resolver_->resolve_now();
  const auto on_resolved = [this](std::size_t, const std::vector<Endpoint>& resolved) {
    if (!resolved.empty()) node_->set_nat64(io::now(), path::Nat64::discover(resolved));
    nat64_resolver_->set_urgent(!node_->hub_client().has_all_hubs());
  };
  const std::vector<std::vector<std::string>> names{{std::string(path::Nat64::kDiscoveryHostPort)}};
  nat64_resolver_.emplace(*loop_, names, resolver_mode_, on_resolved);
}

// The interface toward a hub or, on a hub, the one with its public address.
std::optional<io::InterfaceIndex> Engine::uplink(const HostNetwork& network) const {
  Address toward = kDefaultRouteProbe;
  if (config().hub && !config().hub->public_addresses.empty()) {
    if (const auto primary = config().hub->public_addresses.front().endpoint())
      toward = primary->address;
  }
  if (const auto hub = node_->hub_client().endpoint()) toward = hub->address;
  const auto egress = egress_.resolve(toward, node_->local_endpoints().uplink_source(toward));
  if (!egress) return std::nullopt;
  if (egress->interface != io::InterfaceIndex()) return egress->interface;
  return uplink_toward(network, toward, node_->self().addresses);
}

// Leaves `network` as this node sees it: through the selected uplink and without excluded ones.
void Engine::scan_uplinks(HostNetwork& network) {
  const UplinkOptions options{config().uplinks, local().address, io::mark_of(main_->fd())};
  if (auto found = find_uplinks(network, options)) uplinks_ = *std::move(found);
  if (is_ipv6_only_on_standby(*node_, uplinks_.usable)) uplinks_.rules.by_source[{}] = std::nullopt;
  egress_.set(uplinks_.rules);
  const node::LocalEndpoints& endpoints = node_->local_endpoints();
  selected_uplink_ = endpoints.selected_uplink();
  const auto egress =
      egress_.resolve(kDefaultRouteProbe, endpoints.uplink_source(kDefaultRouteProbe));
  if (egress && !egress->source.is_unspecified()) network.source_v4 = egress->source;
  for (io::Interface& link : network.interfaces) {
    if (link.loopback || !is_excluded(options.settings, link.name)) continue;
    link.tunnel = true;  // its subnets are not probed
    std::erase_if(network.addresses, [&](const auto& entry) { return entry.index == link.index; });
  }
}

void Engine::apply_host_network(HostNetwork network) {
  if (network_handler_) network_handler_(network);
  scan_uplinks(network);
  const auto uplink_index = uplink(network);
  LocalAddresses own = reachable_addresses(network, uplink_index);
  node_->set_tunnels(io::now(), tunnel_ranges(network, uplink_index));
  if (addresses_handler_) addresses_handler_(own.addresses);
  std::vector<Address> bound = own.addresses;
  std::erase_if(bound, [&](const Address& address) { return !is_bound_to(local(), address); });
  beacons_->set_network(network, bound);
  node_->set_interfaces(io::now(), std::move(own.subnets), std::move(own.addresses),
                        main_->local().port);
  node_->set_uplinks(io::now(), uplinks_.usable);
  if (tcp_transport_) tcp_transport_->set_addresses(network.addresses);
  if (const auto mtu = uplink_index ? interface_mtu(network, *uplink_index) : std::nullopt)
    node_->set_interface_mtu(*mtu);
  if (port_) port_->update(network, egress_);
  watch_nat64(network);
  if (!advertised_) return;
  advertised_->set_network(network, uplink_index);
  publish_endpoints();
}

// CLOCK_BOOTTIME advances during suspend, so an expired timer wakes the loop on resume. NAT
// mappings are gone by then, and addresses, hubs and the wall clock may have changed.
void Engine::detect_suspend() {
  const Nanoseconds slept = io::suspended_time();
  const Nanoseconds suspended = slept - std::exchange(slept_, slept);
  if (suspended < kSuspendThreshold) return;
  sync_wall_clock();
  node_->handle_resume(io::now());
  if (network_) network_->schedule_scan();
  for (auto* resolver :
       {&hub_resolver_, &learned_resolver_, &own_resolver_, &wg_client_resolver_}) {
    if (*resolver) (*resolver)->resolve_now();
  }
  if (resumed_handler_) resumed_handler_(suspended);
}

// Rescans the network, since a different hub may use a different uplink. Also resolves hub names
// more often while a hub is down, since it may have moved.
void Engine::hubs_changed() {
  if (network_) network_->schedule_scan();
  for (auto* resolver : {&hub_resolver_, &learned_resolver_, &own_resolver_}) {
    if (*resolver) (*resolver)->set_urgent(!node_->hub_client().has_all_hubs());
  }
}

// Detects wall clock steps, so that a host without an RTC connects as soon as NTP sets its clock.
void Engine::detect_clock_step() {
  const std::int64_t offset_ns = io::wall().ns - io::now().ns;
  const Nanoseconds change{offset_ns - wall_offset_ns_};
  if (std::chrono::abs(change) >= kClockStepThreshold) sync_wall_clock();
}

void Engine::sync_wall_clock() {
  const Instant now = io::now();
  const Wall wall = io::wall();
  wall_offset_ns_ = wall.ns - now.ns;
  node_->set_wall(now, wall);
  loop_->set(wall_alarm_, io::now() + kWallSyncInterval);
}

}  // namespace ginnel::runtime

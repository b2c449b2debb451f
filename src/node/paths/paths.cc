#include "node/paths/paths.h"

#include "node/core/ping_ids.h"

namespace ginnel::node {

Paths::Paths(NodeState& state, RecordService& records, std::uint64_t epoch)
    : Component(state.context()),
      local_endpoints(state.context(), state.identity, epoch, state.rng.fork("nat")),
      sources(state.context(), local_endpoints),
      manager(state.context(), local_endpoints, state.rng),
      relay_server(state.context(), state.rng),
      peer_relays(state.context(), manager, relay_server),
      observers(state.context(), local_endpoints, manager),
      relay_shaper(state.context()),
      link_repair(state.context(), relay_shaper),
      hub_client(state.context(), state.identity, state.trust, records, state.directory,
                 local_endpoints, manager, state.rng.fork("inquiry")),
      transports(state.context(), local_endpoints, manager, hub_client),
      uplinks(state.context(), local_endpoints, hub_client, state.rng),
      copies(state.context(), local_endpoints, uplinks, manager, sources, relay_server,
             relay_shaper, state.rng),
      revoked_hubs(state.context(), state.trust.authority()),
      peer_cache(state.context(), state.directory, local_endpoints, manager),
      lan_discovery(state.context(), state.identity, epoch, local_endpoints, peer_cache, state.rng),
      port_searches(state.context(), local_endpoints, manager, state.rng),
      trials(state.context(), manager, port_searches, transports, state.rng),
      session_control_(state.services.session_control),
      observer_(state.services.observer) {}

void Paths::start(Instant now, const PersistentState& stored) {
  if (config_.is_peer_relay()) relay_server.start();
  hub_client.start(now, stored.hubs);
  peer_cache.start(now, stored.peers);
  lan_discovery.handle_hubs_changed(now, false);
}

// --- The host's network

void Paths::set_interfaces(Instant now, std::vector<Prefix> subnets, std::vector<Address> addresses,
                           std::uint16_t port) {
  const std::vector<Address> before = local_endpoints.addresses();
  if (!local_endpoints.set_interfaces(std::move(subnets), std::move(addresses), port)) return;
  sources.handle_addresses_changed(before);
  reprobe_all(now);
}

void Paths::set_uplinks(Instant now, std::vector<path::Uplink> list) {
  if (list == local_endpoints.uplinks()) return;
  out_.paths_changed();
  if (uplinks.set_uplinks(now, std::move(list))) handle_uplink_change(now);
}

void Paths::set_tunnels(Instant now, path::TunnelRanges tunnels) {
  if (!local_endpoints.set_tunnels(std::move(tunnels))) return;
  out_.paths_changed();  // the source addresses
  hub_client.refresh_endpoints(now);
  manager.refresh_all(now);
}

void Paths::set_forwarded(Instant now, const std::optional<path::Candidate>& forwarded) {
  if (!local_endpoints.set_forwarded(forwarded)) return;
  hub_client.announce(now);
  manager.refresh_all(now);
}

void Paths::set_interface_mtu(std::size_t bytes) {
  local_endpoints.set_interface_mtu(bytes);
  manager.interface_mtu_changed();
}

void Paths::reprobe_all(Instant now) {
  idle_.record_use(now);
  lan_discovery.expedite(now);
  local_endpoints.nat().network_changed(now);
  hub_client.announce(now);
  manager.network_changed(now);
  transports.network_changed(now);
}

// The hubs come first, because their relays carry the traffic until direct paths are found again.
// Any packet tells a hub the new address.
void Paths::handle_uplink_change(Instant now) {
  out_.paths_changed();
  for (const auto& [handle, hub] : sessions_.hubs()) {
    const auto endpoint = uplinks.endpoint_of(*hub);
    if (!endpoint || !hub->is_direct()) continue;
    manager.close(now, *hub);
    session_control_->set_route(now, *hub, {kSocket, *endpoint});
    if (hub->is_to_online_hub()) sessions_.push_frame(*hub, wire::Ping{.id = kLivenessProbeId});
  }
  for (const auto& [handle, session] : sessions_.all()) {
    if (!uplinks.carries(*session)) continue;
    transports.uplink_changed(now, *session);
    manager.uplink_changed(now, *session);
    observer_->route_changed(now, *session);
    device_.expedite_handshake(now, handle);
  }
  reprobe_all(now);
}

void Paths::handle_nat_changes(Instant now) {
  if (!local_endpoints.nat().poll_event()) return;
  hub_client.announce(now);
  manager.refresh_all(now);
}

// --- Node events

void Paths::handle_hubs_changed(Instant now) {
  peer_cache.handle_hubs_changed(now, hub_client.has_online_hub());
  lan_discovery.handle_hubs_changed(now, hub_client.has_online_hub());
}

void Paths::handle_idle_change(Instant now) {
  local_endpoints.nat().set_backoff(now, idle_.discovery_backoff());
  hub_client.handle_idle_change(now);
  peer_cache.handle_idle_change(now);
  if (!idle_.is_idle()) lan_discovery.expedite(now);
}

// --- Session events

void Paths::handle_peer_accepted(Instant now, Session& session, const AcceptedPeer& peer) {
  if (peer.is_reset) link_repair.reset_session(now, session);
  manager.open(now, session);
  hub_client.handle_hello(now, session, peer.is_new);
  peer_cache.handle_session_changed(now, session);
}

void Paths::handle_route_change(Instant now, Session& session) {
  const bool is_validated =
      PathManager::has_agent(session) || !session.uses_path(kSocket) ||
      (session.is_to_hub() && !hub_client.is_unvalidated(session.route->endpoint) &&
       std::ranges::count(HubClient::endpoints_of(session), session.route->endpoint) > 0);
  link_repair.handle_route_change(now, session, is_validated);
  peer_cache.handle_session_changed(now, session);
}

void Paths::handle_session_closing(Session& session) {
  local_endpoints.remove_observed(session.handle);
  transports.remove(session.handle);
  peer_relays.handle_session_closing(session);
  copies.handle_session_closing(session);
  relay_shaper.remove_session(session.handle);
}

void Paths::review(Instant now, Session& session) {
  manager.review(now, session);
  manager.report_traffic(now, session);
  peer_relays.review(now, session);
  observers.review(now, session);
  port_searches.review(now, session);
  trials.review(now, session);
}

// --- Packets

void Paths::handle_stun_response(Instant now, PathId path, const Endpoint& from, ConstBytes bytes) {
  uplinks.handle_stun_response(now, from, bytes);
  trials.handle_stun_response(now, from, bytes);
  if (local_endpoints.nat().handle_response(now, path, from, bytes)) return handle_nat_changes(now);
  if (is_underlay(path)) hub_client.handle_stun_response(now, from, bytes);
}

Address Paths::select_source(Instant now, const Transmit& transmit, ConstBytes datagram) {
  if (transmit.path == kSocket || transmit.path == kTrialSocket)
    return sources.select(now, transmit.to, datagram);
  if (transmit.path == kProbeSocket) return local_endpoints.uplink_source(transmit.to.address);
  return {};
}

// --- Timers

void Paths::handle_timeout(Instant now) {
  relay_shaper.handle_timeout(now);
  relay_server.handle_timeout(now);
  peer_relays.handle_timeout(now);
  observers.handle_timeout(now);
  revoked_hubs.handle_timeout(now, hub_client.has_online_hub());
  hub_client.refresh_stun_servers(now);
  local_endpoints.nat().handle_timeout(now);
  handle_nat_changes(now);
  hub_client.handle_timeout(now);
  if (uplinks.handle_timeout(now)) handle_uplink_change(now);
  copies.handle_timeout(now);
  transports.handle_timeout(now);
  port_searches.handle_timeout(now);
  if (Session* moved = trials.handle_timeout(now)) observer_->route_changed(now, *moved);
  peer_cache.handle_timeout(now);
  lan_discovery.handle_timeout(now);
}

std::optional<Instant> Paths::next_timeout() const {
  return earliest_of(relay_shaper.next_timeout(), relay_server.next_timeout(),
                     peer_relays.next_timeout(), observers.next_timeout(),
                     revoked_hubs.next_timeout(), local_endpoints.nat().next_timeout(),
                     hub_client.next_timeout(), uplinks.next_timeout(), transports.next_timeout(),
                     port_searches.next_timeout(), trials.next_timeout(), peer_cache.next_timeout(),
                     lan_discovery.next_timeout(), copies.next_timeout());
}

}  // namespace ginnel::node

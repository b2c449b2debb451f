// Per-hub connection handling: endpoint rotation, registration and heartbeats.

#include "node/paths/hub_client/hub_client.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

// Long enough to reach a peer relay and get a slot.
constexpr Nanoseconds kRelaySearchDuration = 10s;

// An Id is a hash, so its last bytes are as good as random ones.
std::uint16_t phase_of(const Id& id) {
  return static_cast<std::uint16_t>(id.uuid()[14] << 8 | id.uuid()[15]);
}

}  // namespace

void HubClient::add(Instant now, const crypto::SessionPublic& key,
                    std::vector<Endpoint> endpoints) {
  if (key == device_.public_key() || endpoints.empty()) return;
  Session* session = find_by_key(key);
  if (session && session->id && !session->id->is_hub())
    return;  // a peer has proved it owns this key
  if (!session) session = session_control_->create_session(now, key);
  if (!session) return;
  if (session->id && !session->id->is_hub()) {  // a peer claimed this key without proof
    sessions_.unbind(*session->id);
    session->id.reset();
  }
  const bool is_new = !session->hub.link;
  if (is_new) {
    sessions_.set_hub_link(*session,
                           std::make_unique<HubLink>(config_.hub_heartbeat, phase_of(self_.id)));
  }
  session->hub.dialer->endpoints = std::move(endpoints);
  session->hub.dialer->endpoint = 0;
  if (!is_new) return;
  idle_.record_use(now);
  // The session may have started as a peer session.
  paths_.close(now, *session);
  device_.pin_endpoint(session->handle, takeover_delay(config_.hub_heartbeat));
  wake(*session);
  if (!session->has_key_pair)
    session_control_->set_route(now, *session, {kSocket, session->hub.dialer->endpoints.front()});
  if (session->has_key_pair) {
    if (session->is_ready()) session->hub.link->session_up(now);
    return;
  }
  device_.start_handshake(now, session->handle);
  session->hub.dialer->next = now + kHubEndpointTimeout;
}

void HubClient::handle_session_timeout(Instant now, Session& hub) {
  HubLink& link = *hub.hub.link;
  // The keys expire if the node is suspended while it registers.
  if (!hub.has_key_pair && !hub.is_to_online_hub() && !hub.hub.dialer->next)
    hub.hub.dialer->next = now;
  try_next_endpoint(now, hub);
  if (link.poll_lost(now)) {
    hub.hub.dialer->next = now;
    return mark_lost(now, hub);
  }
  if (link.poll_suspect(now)) device_.start_handshake(now, hub.handle);
}

// Cycles through the hub's endpoints, then tries a relay. Probes need keys, so
// path selection takes over only after the handshake.
void HubClient::try_next_endpoint(Instant now, Session& hub) {
  HubDialer& dialer = *hub.hub.dialer;
  if (!dialer.next || *dialer.next > now || dialer.endpoints.empty()) return;
  dialer.next = now + kHubEndpointTimeout;
  if (hub.has_key_pair) return;
  if (is_registered_here(hub)) return device_.start_handshake(now, hub.handle);
  dialer.endpoint = (dialer.endpoint + 1) % (dialer.endpoints.size() + 1);
  const bool tried_all = dialer.endpoint == dialer.endpoints.size();
  const auto detour = tried_all ? next_relayed_route(now, hub) : std::nullopt;
  if (tried_all && !detour) dialer.endpoint = 0;
  if (dialer.endpoint == 0) dialer.next = now + std::max(kHubEndpointTimeout, idle_.backoff());
  session_control_->set_route(
      now, hub, detour ? *detour : wireguard::Route{kSocket, dialer.endpoints[dialer.endpoint]});
  device_.start_handshake(now, hub.handle);
  // A lost handshake costs two seconds, so retry sooner if traffic may depend on this hub, that is,
  // if any peer session has pending data or KCP streams, even idle ones.
  const auto has_pending_data = [](const auto& entry) {
    const Session& other = *entry.second;
    return !other.is_to_hub() && (other.has_pending_data() || other.has_streams());
  };
  if (std::ranges::any_of(sessions_.all(), has_pending_data))
    device_.expedite_handshake(now, hub.handle);
}

// A hub that is registered here is reached at its source address, not an advertised one, so that
// the directory cannot be aimed at a victim.
bool HubClient::is_registered_here(const Session& hub) const {
  return hub.id && registered_->is_registered(*hub.id);
}

bool HubClient::is_listed_online(const Id& node) const {
  const Peer* peer = directory_.find(node);
  return peer && peer->is_online();
}

// Also asks for peer relays, unless the hub is evidently down or has rejected this node.
std::optional<wireguard::Route> HubClient::next_relayed_route(Instant now, Session& hub) {
  HubDialer& dialer = *hub.hub.dialer;
  if (const Peer* known = directory_.find_session_key(hub.key)) dialer.id = known->record.id;
  for (const auto& [id, learned] : learned_.all()) {
    if (!dialer.id && learned.info.session == hub.key) dialer.id = id;
  }
  if (!dialer.id) return std::nullopt;
  const bool may_be_up = !has_online_hub() || is_listed_online(*dialer.id);
  const Instant until = now + kRelaySearchDuration;
  if (may_be_up && !hub.rejection() &&
      dialer.seeks_relays_until <= until - idle_.discovery_backoff())
    dialer.seeks_relays_until = until;
  const std::vector<path::Relay> relays = paths_.relays_of(hub);
  if (relays.empty()) return std::nullopt;
  const path::Relay& relay = relays[dialer.relayed_attempts++ % relays.size()];
  return wireguard::Route{relay.path, relay.endpoint};
}

// --- TCP fallback support

std::vector<Endpoint> HubClient::endpoints_of(const Session& hub) {
  std::vector<Endpoint> out = hub.hub.dialer->endpoints;
  out.resize(std::min(out.size(), records::kHubEndpointsMax));
  const auto& last = hub.hub.dialer->last_endpoint;
  if (last && std::ranges::count(out, *last) == 0) out.push_back(*last);
  return out;
}

std::vector<Endpoint> HubClient::unidentified_endpoints() const {
  std::vector<Endpoint> out;
  for (const ConfiguredHub& hub : configured_) {
    if (hub.key || hub.wrong_network || hub.revoked_key) continue;
    std::ranges::copy(candidate_endpoints(hub), std::back_inserter(out));
  }
  return out;
}

void HubClient::fetch_over_tcp(Instant now, const Endpoint& at) {
  for (std::size_t i = 0; i < configured_.size(); ++i)
    certificate_fetcher_.fetch_over_tcp(now, i, at);
}

// --- Registration and heartbeats

void HubClient::send_register(Instant now, Session& hub, std::vector<wire::LinkReport> links) {
  wire::Register message = hub.hub.link->next_register(now);
  // Counts as an attempt, so that a hub that dies meanwhile is still detected.
  if (records_.should_await(*hub.id)) return;
  message.network_info = local_endpoints_.network_info();
  message.links = std::move(links);
  // A hub's NAT may also have opened a path from a temporary port, which proves nothing.
  if (hub.udp_endpoint()) {
    const Endpoint at = nat64_.original(*hub.udp_endpoint());
    const std::vector<Endpoint> advertised = learned_.endpoints_of(hub.key);
    if (is_configured_at(hub.key, at) ||
        std::ranges::count(advertised, at.port, &Endpoint::port) > 0)
      message.hub_endpoint = at;
  }
  (void)sessions_.push_frame(hub, message);
}

void HubClient::send_due_heartbeat(Instant now, Session& hub) {
  if (!hub.hub.link->heartbeat_due(now)) return;
  wire::Heartbeat message = hub.hub.link->next_heartbeat(now);
  message.records_digest = records_.digest();
  (void)sessions_.push_frame(hub, message);
}

void HubClient::announce(Instant now) {
  for (const auto& [handle, hub] : sessions_.hubs()) announce_to(now, *hub);
}

void HubClient::announce_to(Instant now, Session& hub) {
  hub.hub.link->announce(now);
  wake(hub);
}

void HubClient::handle_idle_change(Instant now) {
  certificate_fetcher_.set_backoff(now, 2 * idle_.backoff());
  for (const auto& [handle, hub] : sessions_.hubs()) {
    apply_interval(now, *hub);
    auto& next_dial = hub->hub.dialer->next;
    if (next_dial && !idle_.is_idle()) next_dial = now;
  }
}

// All nodes lose or regain a hub together. In a large network, the idle ones therefore stay idle,
// or their handshakes and heartbeats would overwhelm it. A restarted hub dials them at its own
// pace.
void HubClient::record_hub_change(Instant now) {
  if (directory_service_->is_partial()) return idle_.restart_backoff(now);
  idle_.record_use(now);
}

// Between rare heartbeats, keepalives hold the NAT mapping open at a quarter of the cost.
void HubClient::apply_interval(Instant now, Session& hub) {
  HubLink& link = *hub.hub.link;
  link.set_idle_interval(now, idle_.heartbeat());
  const bool needs_keepalive = hub.is_to_online_hub() && link.interval() > kNatKeepalive;
  device_.set_persistent_keepalive(now, hub.handle, needs_keepalive ? kNatKeepalive : 0ns);
  device_.pin_endpoint(hub.handle, takeover_delay(link.interval()));
  wake(hub);
}

void HubClient::handle_not_registered(Instant now, Session& hub) {
  if (hub.is_to_hub()) hub.hub.link->handle_not_registered(now);
}

void HubClient::handle_hello(Instant now, Session& hub, bool is_new) {
  hub.hub.is_revoked = false;
  if (!hub.is_to_hub() || !is_new) return;
  hub.hub.link->session_up(now);
  hub.hub.dialer->next.reset();
  hub.hub.dialer->seeks_relays_until.reset();
}

void HubClient::handle_synced(Instant now, Session& hub) {
  if (hub.is_to_hub() && !hub.is_to_online_hub()) hub.hub.link->session_up(now);
}

std::optional<Instant> HubClient::next_deadline(const Session& session) {
  if (!session.is_to_hub()) return std::nullopt;
  if (session.is_backing_off()) return session.hub.dialer->next;
  return earlier(session.hub.link->next_timeout(session.is_ready() && session.has_key_pair),
                 session.hub.dialer->next);
}

void HubClient::handle_registered(Instant now, Session& hub, const wire::Registered& message) {
  if (!hub.hub.link || !hub.id) return;
  // Under the old keys, it can arrive from anywhere and proves nothing about the dialed endpoint.
  if (awaits_validation(hub)) return;
  const bool was_online = hub.is_to_online_hub();
  if (hub.route && !hub.is_relayed()) {
    learned_.mark_validated(*hub.id, nat64_.original(hub.route->endpoint));
  }
  // Reaching the hub on a different port over TCP does not mean that it has moved.
  const auto before =
      hub.hub.dialer->last_endpoint ? hub.hub.dialer->last_endpoint : last_known_endpoint(hub.key);
  const bool has_moved = hub.route && before && before->address != hub.route->endpoint.address;
  if (hub.uses_path(kSocket) || (hub.uses_path(kTcp) && has_moved)) {
    detect_move(hub);
    cache_address(hub);
  }
  const auto slot_before = hub.relay_slot();
  if (!hub.hub.link->handle_registered(now, message)) return;
  if (hub.relay_slot() != slot_before) out_.paths_changed();
  set_observed(now, hub, message.observed);
  hub.hub.rejection.reset();
  if (!was_online) {
    record_hub_change(now);
    apply_interval(now, hub);
    announce_to(now, hub);  // the first link report had no RTT
    emit(HubChanged{*hub.id, true});
    paths_.refresh_all(now);
    observer_->hubs_changed(now);
    resume_waiting_sessions(now);
  }
  observer_->nodes_changed(now);
}

void HubClient::set_observed(Instant now, const Session& hub, const Endpoint& observed) {
  if (!local_endpoints_.set_observed(hub, observed)) return;
  announce(now);
  paths_.refresh_all(now);
}

// Sessions that are still in their handshake choose a relay again.
void HubClient::resume_waiting_sessions(Instant now) {
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->has_key_pair || session->hub.link || !session->id) continue;
    if (session->has_pending_data()) opener_->ensure_session(now, *session->id);
  }
}

void HubClient::handle_heartbeat_ack(Instant now, Session& hub, const wire::HeartbeatAck& ack) {
  if (!hub.hub.link) return;
  HubLink& link = *hub.hub.link;
  if (link.handle_heartbeat_ack(now, ack)) device_.set_rtt(hub.handle, *link.rtt());
  set_observed(now, hub, ack.observed);
  records_.handle_digest(*hub.id, ack.state.records_digest);
}

// --- Teardown

std::vector<Endpoint> HubClient::retire_key(Instant now, Session& session,
                                            const crypto::SessionPublic& next) {
  if (!session.is_to_hub()) return {};
  change_key(session.key, next);
  mark_lost(now, session);
  return session.hub.dialer->endpoints;
}

void HubClient::handle_evicted(Instant now, Session& hub, const wire::Rejected& rejected) {
  if (!hub.hub.link) return;
  hub.hub.rejection = rejected.code;
  out_.forwarding_changed(hub.handle);
  hub.hub.dialer->revocation_reason = rejected.text == kNodeWasRevoked ? "" : rejected.text;
  if (hub.is_to_online_hub()) mark_lost(now, hub);
  hub.hub.link->session_down();
  hub.has_key_pair = false;
  hub.hub.dialer->next = now + kRejectedBackoff + idle_.backoff();
  wake(hub);
}

void HubClient::handle_goodbye(Instant now, Session& hub, Nanoseconds return_delay) {
  mark_lost(now, hub);
  hub.hub.dialer->next = now + return_delay + kHubEndpointTimeout;
}

void HubClient::handle_failed(Instant now, Session& hub) {
  hub.hub.dialer->next = now;
  mark_lost(now, hub);
}

void HubClient::mark_lost(Instant now, Session& hub) {
  // An outage restarts the backoff; a failed attempt to end it does not.
  const bool is_new_outage = hub.has_key_pair || hub.is_to_online_hub();
  if (is_new_outage) record_hub_change(now);
  hub.hub.link->session_down();
  hub.has_key_pair = false;
  paths_.close(now, hub);
  apply_interval(now, hub);
  if (is_new_outage || !idle_.is_idle()) local_endpoints_.nat().reprobe(now);
  if (!hub.id) return;
  mutable_directory_.remove_hub(*hub.id);
  out_.paths_changed();
  emit(HubChanged{*hub.id, false, hub.hub.rejection ? diagnose(hub) : std::nullopt});
  observer_->hubs_changed(now);
  paths_.refresh_all(now);
  if (is_new_outage) resume_waiting_sessions(now);
  if (is_new_outage && is_lost()) records_.sync_all();  // a peer may know where a hub has moved
}

void HubClient::remove_link(Instant now, Session& session) {
  const bool has_key_pair = session.has_key_pair;
  mark_lost(now, session);
  session.has_key_pair = has_key_pair;
  sessions_.remove_hub_link(session);
  warn_rate_limited(now, session, {},
                    "hub " + session.key.base64() + " presented a peer certificate");
}

}  // namespace ginnel::node

#include "node/sessions/session_manager.h"

#include "node/hub/registrar.h"

namespace ginnel::node {

Session* SessionManager::ensure_session(Instant now, const Id& id) {
  Session* session = ensure_background_session(now, id);
  if (!session) return nullptr;
  idle_.record_use(now);
  session->mark_wanted();
  session->data_at = now;
  return session;
}

Session* SessionManager::ensure_background_session(Instant now, const Id& id) {
  Session* session = find(id);
  const Peer* peer = directory_.find(id);
  if (!session) {
    if (!peer || !admission_.is_allowed(id) || !admission_.verify(id)) return nullptr;
    session = create_session(now, peer->record.session_key);
    if (!session) return nullptr;
    if (session->id != id) sessions_.bind(*session, id);
  }
  if (session->has_key_pair || session->wg_client) return session;
  if (peer && !session->is_to_hub() && (!session->route || is_relay_path(session->route->path))) {
    if (const auto route = initial_route(*peer)) set_route(now, *session, *route);
  }
  if (!session->is_backing_off()) device_.start_handshake(now, session->handle);
  return session;
}

Session* SessionManager::create_session(Instant now, const crypto::SessionPublic& key) {
  wireguard::PeerConfig config = make_peer_config(key, false);
  const auto other = device_.find_peer(key);
  const Session* existing = other ? find(*other) : nullptr;
  config.shares_key = existing && is_key_unproven(*existing);
  const auto handle = device_.add_peer(now, key, std::move(config));
  return handle ? &add_session(*handle, key) : nullptr;
}

// Whether the peer's certificate lists the session key without the peer having proved possession.
// Such a key may belong to another node.
bool SessionManager::is_key_unproven(const Session& session) const {
  if (session.wg_client || session.is_to_hub()) return false;
  return !session.id || (!session.id->is_hub() && directory_.key_owner(session.key) != session.id);
}

Session& SessionManager::add_session(wireguard::PeerHandle handle,
                                     const crypto::SessionPublic& key) {
  const Peer* peer = directory_.find_session_key(key);
  if (peer && !admission_.verify(peer->record.id)) peer = nullptr;
  Session& out =
      sessions_.add(handle, key, !peer || peer->record.is_ephemeral || peer->record.id.is_hub());
  if (peer && !find(peer->record.id)) sessions_.bind(out, peer->record.id);
  out_.forwarding_changed(handle);
  return out;
}

wireguard::PeerConfig SessionManager::make_peer_config(const crypto::SessionPublic& key,
                                                       bool provisional) const {
  wireguard::PeerConfig out;
  out.timing = wireguard::Timing::kGinnel;
  out.is_provisional = provisional;
  out.last_accepted_timestamp = handshakes_.max_accepted(key);
  if (identity_.preshared) out.preshared = identity_.preshared->clone();
  if (config_.connect_eagerly && !provisional) out.persistent_keepalive = kNatKeepalive;
  return out;
}

void SessionManager::handle_unknown_initiator(Instant now,
                                              const wireguard::UnknownInitiator& initiator) {
  // A key that is not in the directory is provisional until its holder sends a valid HELLO or
  // JOIN.
  const bool known = directory_.has_session_key(initiator.key);
  const auto handle = device_.accept(now, initiator.token, make_peer_config(initiator.key, !known));
  if (!handle) return;
  Session& session = add_session(*handle, initiator.key);
  set_route(now, session, initiator.from);
  transports_.follow(now, session, initiator.from);
  const Address& address = initiator.from.endpoint.address;
  session.origin = address.is_v4() ? address : Prefix::make(address, 48).address;
  if (known) return;
  provisional_.push_back(*handle);
  evict_provisional_if_full();
}

// The device refuses unknown keys while its provisional peers are at their limit, and three
// addresses could keep them there. To leave space for a joiner, the address with the most sessions
// loses its oldest. An address keeps its only session, or a crowd of joiners would evict each
// other.
void SessionManager::evict_provisional_if_full() {
  constexpr std::size_t kLimit = wireguard::Device::kProvisionalMax;
  if (provisional_.size() < kLimit) return;
  provisional_.remove_if([&](wireguard::PeerHandle handle) {
    const Session* session = find(handle);
    return !session || session->hello.peer_epoch() != 0 || session->is_to_hub();
  });
  if (provisional_.size() < kLimit) return;
  std::map<Address, std::vector<wireguard::PeerHandle>> by_origin;
  for (const wireguard::PeerHandle handle : provisional_)
    by_origin[*find(handle)->origin].push_back(handle);
  const auto count = [](const auto& entry) { return entry.second.size(); };
  const auto& largest = std::ranges::max_element(by_origin, {}, count)->second;
  if (largest.size() > 1)
    drop_session(largest.front(), {Errc::kUnreachable, "peer did not authenticate", ""});
}

// Prefers a hub that both nodes are registered with, so that the first message does not wait for a
// direct path.
std::optional<wireguard::Route> SessionManager::initial_route(const Peer& peer) const {
  const std::vector<path::Relay> relays = paths_.relays_to(peer.record.id);
  if (!relays.empty()) return wireguard::Route{relays.front().path, relays.front().endpoint};
  // A hub reaches its registered peers directly.
  if (const RegisteredNode* registered =
          registrar_ ? registrar_->find_registered(peer.record.id) : nullptr) {
    if (registered->endpoint.port != 0) return wireguard::Route{kSocket, registered->endpoint};
  }
  return std::nullopt;
}

void SessionManager::set_route(Instant now, Session& session, const wireguard::Route& proposed) {
  if (session.is_closed) return;
  const wireguard::Route route = transports_.select_route(session, proposed);
  if (session.route == route) return;
  const bool transport_changed = session.uses_path(kTcp) != (route.path == kTcp);
  const auto default_before = session.default_route();
  sessions_.set_route(session, route);
  delegate_.handle_route_change(now, session);
  if (transport_changed && (session.is_to_hub() || session.relay.slot)) {
    for (const auto& [handle, other] : sessions_.all()) {
      if (other->uses_path(to_route(RelayHop{session.handle, {}}).path))
        delegate_.handle_route_change(now, *other);
    }
  }
  device_.set_endpoint(now, session.handle, route.path, route.endpoint);
  // Dialing an offline hub changes no link report.
  if (session.id && (session.has_key_pair || !session.is_to_hub())) hub_client_.announce(now);
  path_changed(session);
  publish_default_route(now, session, default_before);
}

void SessionManager::set_direct_route(Instant now, Session& session,
                                      const std::optional<wireguard::Route>& route) {
  const auto default_before = session.default_route();
  session.path.direct = route;
  publish_default_route(now, session, default_before);
}

// May change the routes of other sessions, which the peer relays.
void SessionManager::publish_default_route(Instant now, Session& session,
                                           const std::optional<wireguard::Route>& before) {
  if (session.default_route() == before) return;
  delegate_.handle_default_route_change(session);
  path_changed(session);
  const bool is_relay = session.is_to_online_hub() || session.relay.slot;
  if (!is_relay || before->path == session.default_route()->path) return;
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (handle != session.handle) paths_.refresh_relays(now, *hub);
  }
  if (config_.hub) return;  // its other sessions have no agents
  for (const auto& [handle, other] : sessions_.all()) {
    if (handle != session.handle && !other->is_to_hub()) paths_.refresh_relays(now, *other);
  }
}

// Existing key pairs remain valid.
bool SessionManager::apply_key_rotation(Instant now, Session& session, const PeerRecord& record) {
  const Peer* known = directory_.find(record.id);
  const bool is_newer = session.id == record.id && known && record.is_newer_than(known->record);
  if (!is_newer || session.wg_client) return false;
  if (!device_.change_peer_key(now, session.handle, record.session_key)) return false;
  hub_client_.change_key(session.key, record.session_key);
  session.key = record.session_key;
  session.key_changed = now;
  record_handshake(now, session);
  return true;
}

void SessionManager::handle_device_events(Instant now) {
  while (auto event = device_.poll_event()) {
    if (auto* up = std::get_if<wireguard::SessionEstablished>(&*event)) {
      ++counters_.handshakes;
      if (Session* session = find(up->peer)) handle_established(now, *session);
    } else if (auto* packet = std::get_if<wireguard::Authenticated>(&*event)) {
      handle_source(now, *packet);
    } else if (auto* failed = std::get_if<wireguard::HandshakeFailed>(&*event)) {
      ++counters_.handshakes_failed;
      if (Session* session = find(failed->peer)) handle_failed(now, *session);
    } else if (auto* unknown = std::get_if<wireguard::UnknownInitiator>(&*event)) {
      handle_unknown_initiator(now, *unknown);
    } else if (auto* expired = std::get_if<wireguard::ProvisionalExpired>(&*event)) {
      drop_session(expired->peer, {Errc::kUnreachable, "peer did not authenticate", ""});
    } else if (auto* added = std::get_if<wireguard::KeyPairAdded>(&*event)) {
      Session* session = find(added->peer);
      if (!session) continue;
      sessions_.add_key_pair(*session, added->key_pair);
      out_.forwarding_changed(added->peer);
    } else if (auto* retired = std::get_if<wireguard::KeyPairRetired>(&*event)) {
      sessions_.retire_key_pair(retired->peer, retired->key_pair.get());
      out_.forwarding_changed(retired->peer);
      if (config_.forwarding_threads) out_.emit(KeyPairReleased{std::move(retired->key_pair)});
    }
  }
}

// A ready session may receive probes, so Node follows its packets after looking at their content.
void SessionManager::handle_source(Instant now, const wireguard::Authenticated& packet) {
  Session* session = find(packet.peer);
  if (!session || session->is_ready()) return;
  paths_.follow_source(now, *session, packet.from);
  transports_.follow(now, *session, packet.from);
}

void SessionManager::handle_established(Instant now, Session& session) {
  sessions_.wake(session);
  out_.forwarding_changed(session.handle);
  const bool first = !session.has_key_pair;
  session.has_key_pair = true;
  record_handshake(now, session);
  if (session.wg_client) return;
  paths_.open(now, session);
  // A rekey needs no HELLO. If the peer has restarted, it sends its HELLO first.
  if (first || !session.hello.is_complete()) {
    session.hello.start(now);
  } else if (session.hello.saw_other_incarnation() ||
             directory_.key_owner(session.key) != session.id) {
    // Request a HELLO to identify the peer. It may be an earlier incarnation that a clone had
    // displaced, or a different node with the same key.
    session.hello.challenge(now);
  }
}

void SessionManager::handle_failed(Instant now, Session& session) {
  session.has_key_pair = false;
  sessions_.wake(session);
  out_.forwarding_changed(session.handle);
  if (session.is_to_hub()) {
    hub_client_.handle_failed(now, session);
  } else if (session.id) {
    out_.emit(PeerChanged{*session.id});
  }
}

// Skips unauthenticated peers, which could exhaust memory by generating keys.
void SessionManager::record_handshake(Instant now, const Session& session) {
  if (!session.id && !session.wg_client && !session.is_to_hub()) return;
  const auto max_timestamp = device_.last_accepted_timestamp(session.handle);
  if (max_timestamp) handshakes_.record_accepted(now, session.key, *max_timestamp);
}

void SessionManager::unregister(Instant now, const Id& id) {
  if (registrar_) return registrar_->unregister(now, id);
  relay_.release(id);
}

void SessionManager::drop_session(wireguard::PeerHandle handle, const Error& reason) {
  Session* session = find(handle);
  if (!session) return;
  if (session->id) {
    if (const auto last_received = session->last_activity())
      nodes_.record_seen(*session->id, *last_received);
    if (sessions_.is_bound(*session)) {
      delegate_.handle_peer_disconnected(*session->id);
      sessions_.unbind(*session->id);
    }
    out_.emit(PeerChanged{*session->id});
  }
  path_changed(*session);
  if (session->wg_client) out_.forwarding_changed();  // its ranges and its principal
  delegate_.handle_session_closing(*session, reason);
  device_.remove_peer(handle);
  sessions_.close(*session);
}

}  // namespace ginnel::node

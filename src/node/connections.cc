// The sessions with other nodes, and the path of each:
//
//   1. it begins: we want it (session_with), or a node contacts us (handle_unknown_initiator)
//   2. there is a key pair (handle_established): our HELLO is due, and hello.cc continues
//   3. it ends (drop_session), and each part drops its data about it
#include "node/node.h"

namespace ginnel::node {

// --- begin

Session* Node::session_with(Instant now, const Id& id) {
  Session* session = reach_session(now, id);
  if (!session) return nullptr;
  session->for_gossip = false;
  session->wanted = true;
  return session;
}

Session* Node::reach_session(Instant now, const Id& id) {
  Session* session = find(id);
  const Peer* peer = directory_.find(id);
  if (!session) {
    if (!peer || !is_allowed(id)) return nullptr;
    session = begin_session(now, peer->record.session_key);
    if (!session) return nullptr;
    if (session->id != id) sessions_.bind(*session, id);
  }
  if (session->has_key_pair || session->stock) return session;
  if (peer && !session->is_to_hub() && (!session->route || is_relay_path(session->route->path))) {
    if (const auto route = first_route(*peer)) set_route(now, *session, *route);
  }
  if (!session->is_shut_out()) device_.begin_handshake(now, session->handle);
  return session;
}

Session* Node::begin_session(Instant now, const crypto::SessionPublic& key) {
  wg::PeerConfig config = device_peer(key, false);
  const auto other = device_.find_peer(key);
  const Session* with_key = other ? find(*other) : nullptr;
  config.shares_key = with_key && only_claims_key(*with_key);
  const auto handle = device_.add_peer(now, key, std::move(config));
  return handle ? &add_session(*handle, key) : nullptr;
}

// True: only the certificate contains the key, and the node has not proved that it has it. So the
// key may be another node's.
bool Node::only_claims_key(const Session& session) const {
  if (session.stock || session.is_to_hub()) return false;
  return !session.id || (!session.id->is_hub() && directory_.holder_of(session.key) != session.id);
}

Session& Node::add_session(wg::PeerHandle handle, const crypto::SessionPublic& key) {
  Session& out = sessions_.add(handle, key);
  const Peer* peer = directory_.find_session_key(key);
  if (peer && !find(peer->record.id)) sessions_.bind(out, peer->record.id);
  return out;
}

wg::PeerConfig Node::device_peer(const crypto::SessionPublic& key, bool provisional) const {
  wg::PeerConfig out;
  out.timing = wg::Timing::kOwnNode;
  out.is_provisional = provisional;
  out.greatest_accepted = handshakes_.greatest_accepted(key);
  if (identity_.preshared) out.preshared = identity_.preshared->clone();
  if (config_.connect_eagerly && !provisional) out.persistent_keepalive = kEagerKeepalive;
  return out;
}

void Node::handle_unknown_initiator(Instant now, const wg::UnknownInitiator& who) {
  // A key known from table E needs no probation; a node with another key proves itself by HELLO or
  // JOIN.
  const bool known = directory_.knows_session_key(who.key);
  const auto handle = device_.accept(now, who.token, device_peer(who.key, !known));
  if (!handle) return;
  Session& session = add_session(*handle, who.key);
  set_route(now, session, who.from);
  transports_.follow(now, session, who.from);
}

// --- its route

// A hub to which both nodes attach. So the first message never waits for a direct path.
std::optional<wg::Route> Node::first_route(const Peer& peer) const {
  const std::vector<path::Relay> relays = paths_.relays_to(peer.record.id);
  if (!relays.empty()) return wg::Route{relays.front().path, relays.front().endpoint};
  // A hub reaches its own peers directly.
  if (const Attached* attached = hub_.find_attached(peer.record.id)) {
    if (attached->endpoint.port != 0) return wg::Route{kSocket, attached->endpoint};
  }
  return std::nullopt;
}

void Node::set_route(Instant now, Session& session, const wg::Route& found) {
  const wg::Route route = transports_.choose(session, found);
  if (session.route == route) return;
  const bool is_other_transport = session.goes_by(kTcp) != (route.path == kTcp);
  session.route = route;
  handle_new_way(now, session);
  if (is_other_transport && session.is_to_hub()) {
    for (const auto& [handle, other] : sessions_.all()) {
      if (other->goes_by(route_of(ByRelay{session.handle, {}}).path)) handle_new_way(now, *other);
    }
  }
  device_.set_endpoint(now, session.handle, route.path, route.endpoint);
  if (session.id) {
    attachment_.announce(now);
    hub_.move_relay(*session.id, route);
  }
  out_.forwarding_changed();
}

void Node::handle_new_way(Instant now, Session& session) {
  Messaging::handle_path_change(now, session);
  repairs_.handle_route(now, session, Paths::moves_route(session));
  sessions_.wake(session);
  if (!session.id) return;
  cluster_.handle_path_change(now, *session.id);
  out_.raise(PeerChanged{*session.id});
}

// After this silence another machine may take the session over: see rivals.cc.
void Node::keep_place(Session& session) {
  Paths::close(session);
  device_.keep_place(session.handle, 2 * config_.hub_heartbeat + 1s);
}

// Acts as after a change of the network: hubs and peers hear from us at once, on every possible
// path.
void Node::try_everything(Instant now) {
  place_.nat().network_changed(now);
  attachment_.announce(now);
  paths_.network_changed(now);
  transports_.network_changed(now);
}

void Node::handle_nat_changes(Instant now) {
  if (!place_.nat().poll_event()) return;
  attachment_.announce(now);
  paths_.nat_changed(now);
}

// --- events of WireGuard

void Node::handle_device_events(Instant now) {
  while (auto event = device_.poll_event()) {
    if (auto* up = std::get_if<wg::SessionEstablished>(&*event)) {
      ++overview_.counts().handshakes;
      if (Session* session = find(up->peer)) handle_established(now, *session);
    } else if (auto* packet = std::get_if<wg::Authenticated>(&*event)) {
      handle_source(now, *packet);
    } else if (auto* failed = std::get_if<wg::HandshakeFailed>(&*event)) {
      ++overview_.counts().handshakes_failed;
      if (Session* session = find(failed->peer)) handle_failed(now, *session);
    } else if (auto* unknown = std::get_if<wg::UnknownInitiator>(&*event)) {
      handle_unknown_initiator(now, *unknown);
    } else if (auto* expired = std::get_if<wg::ProvisionalExpired>(&*event)) {
      drop_session(expired->peer, {Errc::kUnreachable, "the peer proved nothing", ""});
    } else if (auto* added = std::get_if<wg::KeyPairAdded>(&*event)) {
      Session* session = find(added->peer);
      if (!session) continue;
      sessions_.add_key_pair(*session, added->key_pair);
      out_.forwarding_changed();
    } else if (auto* retired = std::get_if<wg::KeyPairRetired>(&*event)) {
      sessions_.retire_key_pair(retired->peer, retired->key_pair.get());
      if (config_.forwarding_threads) out_.raise(KeyPairDone{std::move(retired->key_pair)});
    }
  }
}

// Between peers only the path agent changes the route, after a proven answer. A hub that has not
// heard from us for a while may send through another hub, but we continue to use its own address. A
// stock peer knows no relay, so nobody can get its traffic by putting its packets into a relay
// header.
void Node::handle_source(Instant now, const wg::Authenticated& packet) {
  Session* session = find(packet.peer);
  const bool knows_no_relay = session && (session->is_to_hub() || session->stock);
  const bool ignored = knows_no_relay && is_relay_path(packet.from.path);
  if (session && !Paths::moves_route(*session) && !ignored) set_route(now, *session, packet.from);
  if (session && !session->is_ready()) transports_.follow(now, *session, packet.from);
}

void Node::handle_established(Instant now, Session& session) {
  sessions_.wake(session);
  out_.forwarding_changed();
  const bool first = !session.has_key_pair;
  session.has_key_pair = true;
  remember_handshake(now, session);
  if (session.stock) return;
  paths_.open(now, session);
  // A rekey needs no HELLO. A node that has restarted needs one, but only that node knows it: it
  // sends its own HELLO first.
  if (first || !session.hello.is_complete()) {
    session.hello.start(now);
  } else if (session.hello.met_another_run() || directory_.holder_of(session.key) != session.id) {
    // This may be an earlier run, since a copy of the machine was here meanwhile. Or it is another
    // node, since the key is new.
    session.hello.ask(now);
  }
}

void Node::handle_failed(Instant now, Session& session) {
  session.has_key_pair = false;
  sessions_.wake(session);
  if (session.is_to_hub()) {
    attachment_.handle_failed(now, session);
  } else if (session.id) {
    out_.raise(PeerChanged{*session.id});
  }
}

// Strangers are not remembered: they could fill the memory with keys that they make.
void Node::remember_handshake(Instant now, const Session& session) {
  if (!session.id && !session.stock && !session.is_to_hub()) return;
  const auto greatest = device_.greatest_timestamp_accepted(session.handle);
  if (greatest) handshakes_.note_accepted(now, session.key, *greatest);
}

// --- end

void Node::drop_session(wg::PeerHandle handle, const Error& why) {
  Session* session = find(handle);
  if (!session) return;
  if (session->id) {
    if (const auto heard = session->heard()) directory_.note_seen(*session->id, *heard);
    if (sessions_.is_bound(*session)) {
      cluster_.session_down(*session->id);
      sessions_.unbind(*session->id);
    }
    out_.raise(PeerChanged{*session->id});
  }
  messaging_.end_session(*session, why);
  place_.forget_observed(handle);
  transports_.forget(handle);
  hub_rates_.forget(handle);
  device_.remove_peer(handle);
  sessions_.remove(handle);
  out_.forwarding_changed();
}

}  // namespace ginnel::node

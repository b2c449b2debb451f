#include "node/paths/relay/peer_relays.h"

#include <algorithm>

namespace ginnel::node {

// --- The relay's side

void PeerRelays::handle_bind(Instant now, Session& client, ConstBytes body) {
  const auto bind = out_.parsed(wire::parse<wire::RelayBind>(body));
  if (!bind || !config_.is_peer_relay() || !client.route) return;
  client.for_gossip = false;
  paths_.handle_sent(now, now, client);  // maintains the direct path
  if (!client.is_direct()) return;
  // The client wants to reach a hub, which does not know that and would not ask for a slot. The hub
  // is offered one, but only if its queue is empty, so that clients cannot fill that queue.
  if (Session* hub = find(bind->peer); hub && hub->is_to_online_hub() && hub->is_direct()) {
    if (hub->frames.empty()) grant_slot(now, *hub, bind->peer);
  }
  grant_slot(now, client, bind->peer);
}

void PeerRelays::grant_slot(Instant now, Session& client, const Id& peer) {
  const RelaySlot* slot = server_.acquire(*client.id, *client.default_route());
  if (!slot) return out_.count_drop(DropReason::kTableFull);
  server_.release_at(*client.id, now + kLifetime);
  const RelaySlot* other = server_.find_slot(peer);
  (void)sessions_.push_frame(client, wire::RelayBound{peer, other ? other->index.value() : 0,
                                                      slot->index.value(), slot->key});
  server_.send_rate(*client.id);
}

void PeerRelays::handle_session_closing(const Session& session) {
  users_.erase(session.handle);
  in_use_.erase(session.handle);
  if (config_.is_peer_relay() && session.id && !find(*session.id)) server_.release(*session.id);
}

// --- The client's side

// A hub must stay reachable even without traffic.
bool PeerRelays::wants_relays(Instant now, const Session& session) const {
  if (PathManager::wants_relays(now, session) || session.seeks_relays(now)) return true;
  if (!session.is_to_online_hub() || session.is_direct()) return false;
  return in_use_.contains(relay_hub(session.route->path));
}

void PeerRelays::review(Instant now, const Session& session) {
  if (!wants_relays(now, session)) return;
  directory_service_->use_relays(now);
  if (!directory_.relays().empty()) add_user(now, session);
}

void PeerRelays::add_user(Instant now, const Session& session) {
  users_.insert(session.handle);
  // Most sessions have found a direct path by then.
  if (!next_tick_) next_tick_ = now + kRetryInterval;
}

// Rendezvous hashing (Thaler and Ravishankar, 1998) gives both ends the same choice.
std::vector<Id> PeerRelays::choose_relays(const Id& peer) const {
  const std::string pair = std::min(self_.id, peer).text() + std::max(self_.id, peer).text();
  std::set<std::pair<std::uint64_t, Id>> ranked;
  for (const Id& id : directory_.relays()) {
    // Without a hub, no relay is listed as online.
    const bool is_known = peer.is_hub() && find(id) && find(id)->is_ready();
    if (id == peer || !(is_known || directory_.find(id)->is_online())) continue;
    ranked.emplace(crypto::siphash({}, bytes_of(pair + id.text())), id);
    if (ranked.size() > kPeerRelaysPerSession) ranked.erase(std::prev(ranked.end()));
  }
  std::vector<Id> out;
  for (const auto& [rank, id] : ranked) out.push_back(id);
  return out;
}

// A working binding is renewed even if no hub lists the relay, so it survives an outage of the
// hubs.
void PeerRelays::request_bindings(Instant now, Session& session) {
  std::vector<RelayBinding>& bindings = session.relay.bindings;
  if (bindings.size() < kPeerRelaysPerSession) {
    for (const Id& id : choose_relays(*session.expected_id())) {
      const bool is_new = std::ranges::count(bindings, id, &RelayBinding::via) == 0;
      if (is_new && bindings.size() < kPeerRelaysPerSession)
        bindings.push_back({.via = id, .expires_at = now + kLifetime});
    }
  }
  for (const RelayBinding& binding : bindings) {
    if (now < binding.renew_at) continue;
    Session* relay = opener_->ensure_background_session(now, binding.via);
    if (relay) relay->mark_wanted();
    if (!relay || !relay->is_ready() || !relay->has_key_pair || !relay->route) continue;
    paths_.handle_sent(now, now, *relay);  // finds and maintains a direct path
    // Leave space in the queue for the application, and at the relay for the responses.
    if (relay->is_direct() && relay->frames.size() < kSessionFramesMax / 2)
      (void)sessions_.push_frame(*relay, wire::RelayBind{*session.expected_id()});
  }
}

void PeerRelays::set_slot(Session& relay, const wire::RelayBound& bound) {
  const RelaySlot slot{relay::Index(bound.relay_index), bound.relay_key};
  if (std::exchange(relay.relay.slot, slot) != slot) out_.paths_changed();
  in_use_.insert(relay.handle);
}

// The hub only replies through this slot. A binding of the relay's own session holds its lifetime.
void PeerRelays::handle_offer(Instant now, Session& relay, const wire::RelayBound& bound) {
  if (!config_.hub || !directory_.relays().contains(*relay.id))
    return out_.count_drop(DropReason::kUnauthorized);
  std::vector<RelayBinding>& bindings = relay.relay.bindings;
  if (bindings.empty() ? in_use_.size() >= kOffersMax : now < bindings.front().renew_at) return;
  bindings = {{.via = *relay.id, .renew_at = now + kRetryInterval, .expires_at = now + kLifetime}};
  set_slot(relay, bound);
  add_user(now, relay);
}

void PeerRelays::handle_bound(Instant now, Session& relay, ConstBytes body) {
  const auto bound = out_.parsed(wire::parse<wire::RelayBound>(body));
  if (!bound) return;
  if (bound->peer == self_.id) return handle_offer(now, relay, *bound);
  Session* session = find(bound->peer);
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (!session && hub->expected_id() == bound->peer) session = hub;
  }
  if (!session) return;
  const auto binding = std::ranges::find(session->relay.bindings, *relay.id, &RelayBinding::via);
  // Unsolicited responses could keep a binding alive, or rebuild the forwarding table continually.
  if (binding == session->relay.bindings.end() || now < binding->renew_at ||
      !wants_relays(now, *session))
    return;
  binding->renew_at = now + kRetryInterval / 2;
  set_slot(relay, *bound);
  // An idle node would dial the hub only after the binding has expired.
  if (binding->peer_index.value() != bound->peer_index && !session->has_key_pair)
    idle_.record_use(now);
  binding->peer_index = relay::Index(bound->peer_index);
  // An index of 0 means that the other end has no slot yet, so the request is repeated soon.
  if (bound->peer_index != 0) {
    binding->renew_at = now + kRenewInterval;
    binding->expires_at = now + kLifetime;
  }
  paths_.refresh_relays(now, *session);
}

bool PeerRelays::maintain(Instant now, Session& session) {
  std::erase_if(session.relay.bindings,
                [&](const RelayBinding& binding) { return now >= binding.expires_at; });
  for (RelayBinding& binding : session.relay.bindings) {
    if (now >= binding.expires_at - kExpiryMargin) binding.peer_index = relay::Index(0);
  }
  if (wants_relays(now, session)) request_bindings(now, session);
  paths_.refresh_relays(now, session);
  return !session.relay.bindings.empty();
}

void PeerRelays::release_unused_slots() {
  std::set<Id> needed;
  for (const wireguard::PeerHandle user : users_) {
    for (const RelayBinding& binding : find(user)->relay.bindings) needed.insert(binding.via);
  }
  std::erase_if(in_use_, [&](wireguard::PeerHandle handle) {
    Session& relay = *find(handle);
    if (relay.id && needed.contains(*relay.id)) return false;
    relay.relay.slot.reset();
    out_.paths_changed();
    return true;
  });
}

void PeerRelays::handle_timeout(Instant now) {
  if (!next_tick_ || now < *next_tick_) return;
  std::erase_if(users_, [&](wireguard::PeerHandle user) { return !maintain(now, *find(user)); });
  release_unused_slots();
  next_tick_ = users_.empty() ? std::nullopt : std::optional(now + kRetryInterval);
}

}  // namespace ginnel::node

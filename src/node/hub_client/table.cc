// Applies peer table updates to the directory. The hub is only trusted for liveness and relay
// indices: certificates prove identities, and each node signs its own endpoints.

#include "node/hub_client/hub_client.h"

namespace ginnel::node {
namespace {

PeerTableReplica& table_of(const Session& hub) { return hub.hub.link->table(); }

}  // namespace

void HubClient::handle_table(Instant now, Session& hub, wire::ControlType type, ConstBytes body) {
  out_.parsed(hub.hub.link->handle_table(now, type, body));
  apply_table_changes(now);
}

// A certificate completes the entries of all hubs, whichever one sent it.
void HubClient::handle_table_certificates(Instant now, ConstBytes body) {
  const auto message = out_.parsed(wire::parse_certificates(body));
  if (!message) return;
  for (const ConstBytes bytes : message->chains) {
    const SharedBytes chain(bytes);
    const wire::ChainHash hash = wire::chain_hash(chain);
    for (const auto& [handle, hub] : sessions_.hubs()) table_of(*hub).supply(hash, chain);
  }
  apply_table_changes(now);
}

void HubClient::retry_entries(Instant now) {
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (!hub->id) continue;
    for (const auto& [id, entry] : table_of(*hub).entries()) {
      const Peer* peer = directory_.find(id);
      if (!peer || peer->chain_hash != entry.hash || !peer->hubs.contains(*hub->id))
        table_of(*hub).repeat(id);
    }
  }
  apply_table_changes(now);
}

// The other hubs take over the certificate requests that this one has not answered.
void HubClient::discard_table(Instant now, Session& hub) {
  const bool was_awaiting = table_of(hub).is_awaiting();
  table_of(hub).reset_position();
  if (!was_awaiting) return;
  for (const auto& [handle, other] : sessions_.hubs()) {
    table_of(*other).expedite_requests(now);
    wake(*other);
  }
}

void HubClient::apply_table_changes(Instant now) {
  // Start over after each change, because a key rotation can replace a hub's session.
  for (auto it = sessions_.hubs().begin(); it != sessions_.hubs().end();)
    it = apply_next_change(now, *it->second) ? sessions_.hubs().begin() : std::next(it);
  resume_waiting_sessions(now);  // their peers may have come online
  observer_->nodes_changed(now);
}

// Returns false if the hub's table has no further change.
bool HubClient::apply_next_change(Instant now, Session& hub) {
  const auto node = table_of(hub).poll_change();
  if (!node || !hub.id || node == self_.id) return node.has_value();
  const Id hub_id = *hub.id;
  if (ListedNode* entry = table_of(hub).find(*node)) {
    complete_entry(now, hub, *node, *entry);
    if (!entry->chain.empty()) apply_entry(now, hub_id, *node, *entry);
  } else {
    remove_entry(now, hub_id, *node);
  }
  return true;
}

// Shares the bytes that this node already has. A missing certificate is requested from the first
// hub that lists it, and from the others if that one does not deliver in time.
void HubClient::complete_entry(Instant now, Session& hub, const Id& node, ListedNode& entry) {
  if (const Peer* peer = directory_.find(node)) {
    if (peer->chain_hash == entry.hash) entry.chain = peer->record.chain;
    for (const auto& [id, other] : peer->hubs) {
      if (other.network_info == entry.network_info) entry.network_info = other.network_info;
    }
  }
  Instant request_at = now;
  for (const auto& [handle, other] : sessions_.hubs()) {
    if (!entry.chain.empty()) break;
    const ListedNode* copy = table_of(*other).find(node);
    if (!copy || copy->hash != entry.hash) continue;
    entry.chain = copy->chain;
    if (table_of(*other).is_awaiting(entry.hash))
      request_at = now + table_of(hub).request_timeout();
  }
  if (entry.chain.empty()) table_of(hub).await(node, request_at);
}

bool HubClient::is_listed_online(const Id& node) const {
  const Peer* peer = directory_.find(node);
  return peer && peer->is_online();
}

void HubClient::remove_entry(Instant now, const Id& hub, const Id& node) {
  const bool was_online = is_listed_online(node);
  mutable_directory_.remove_hub_entry(hub, node);
  if (was_online && !is_listed_online(node)) mutable_directory_.record_seen(node, now);
  if (Session* session = find(node)) paths_.refresh(now, *session);
  emit(PeerChanged{node});
}

void HubClient::apply_entry(Instant now, const Id& hub, const Id& node, ListedNode entry) {
  const Peer* known = directory_.find(node);
  const bool is_new_record = !known || known->chain_hash != entry.hash;
  if (is_new_record) known = set_record(now, hub, node, entry.chain);
  if (!known) return;
  Session* session = find(node);
  const std::uint64_t old_epoch = session ? directory_.network_info(*known, hub).epoch : 0;
  const bool was_online = known->is_online();
  mutable_directory_.set_hub_entry(
      hub, node, {entry.relay_index, entry.online, std::move(entry.network_info)});
  if (was_online && !known->is_online()) mutable_directory_.record_seen(node, now);
  // Further listings of an unused peer change nothing but the choice of relays.
  if (!session && !is_new_record && was_online == known->is_online()) return;
  if (session) {
    const std::uint64_t epoch = directory_.network_info(*known, hub).epoch;
    if (epoch != old_epoch && epoch != 0) handle_new_incarnation(now, *session, epoch);
    paths_.refresh(now, *session);
  }
  emit(PeerChanged{node});
}

// Returns null if the certificate is rejected, or is not that of `node`.
const Peer* HubClient::set_record(Instant now, const Id& hub, const Id& node,
                                  const SharedBytes& chain) {
  auto record = admission_->admit_listed(now, chain);
  if (!record) {
    if (Session* session = find(hub)) admission_->report_rejection(now, *session, record.error());
    return nullptr;
  }
  if (record->id != node) return nullptr;
  if (record->chain == chain) record->chain = chain;  // shares the table's copy
  if (Session* session = find(node); session && session->key != record->session_key) {
    session_control_->apply_key_rotation(now, *session, *record);
  }
  mutable_directory_.set_record(*record);
  const Peer* known = directory_.find(node);
  // The peer may have connected before its entry arrived. Bind that session now so that messages
  // need not wait for HELLO.
  Session* inbound = find_by_key(record->session_key);
  if (known && inbound && !inbound->id && !find(record->id)) {
    if (!admission_->verify(node)) return nullptr;
    device_.make_permanent(inbound->handle);
    sessions_.bind(*inbound, record->id);
  }
  return known;
}

// A new signed epoch means the peer restarted and lost the session keys. Handshake now instead of
// waiting 15 s for WireGuard's timer.
void HubClient::handle_new_incarnation(Instant now, Session& session, std::uint64_t epoch) {
  const std::uint64_t known_epoch = session.hello.peer_epoch();
  if (session.has_key_pair && known_epoch != 0 && epoch != known_epoch) {
    device_.start_handshake(now, session.handle);
  }
}

}  // namespace ginnel::node

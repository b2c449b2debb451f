// Applies peer table updates to the directory. The hub is only trusted for liveness and relay
// indices: certificates prove identities, and each node signs its own endpoints.

#include "node/hub_client/hub_client.h"
#include "proto/wire/network_info.h"

namespace ginnel::node {
namespace {

// Both candidate kind enums use the same wire values.
std::vector<path::Candidate> candidates_of(const wire::NetworkInfo& info) {
  std::vector<path::Candidate> out;
  for (const wire::Candidate& candidate : info.candidates) {
    out.push_back({static_cast<path::CandidateKind>(candidate.kind), candidate.endpoint});
  }
  return out;
}

// Every hub sends the same signed data, which needs to be verified only once.
bool is_verified(const Peer& peer, const wire::NetworkInfo& info) {
  return std::ranges::any_of(peer.hubs, [&](const auto& entry) {
    return entry.second.epoch == info.epoch && entry.second.is_relay == info.is_relay &&
           entry.second.candidates == candidates_of(info);
  });
}

}  // namespace

void HubClient::handle_table(Instant now, Session& hub, wire::ControlType type, ConstBytes body) {
  hub.hub.link->handle_table(now, type, body);
  while (const auto change = hub.hub.link->table().poll_change()) {
    if (!hub.id) continue;
    if (const auto* removed = std::get_if<EntryRemoved>(&*change)) {
      remove_entry(now, *hub.id, removed->id);
    } else {
      apply_entry(now, *hub.id, std::get<EntryUpdated>(*change));
    }
  }
  resume_waiting_sessions(now);  // their peers may have come online
  observer_->nodes_changed(now);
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
  out_.forwarding_changed();
}

void HubClient::apply_entry(Instant now, const Id& hub, const EntryUpdated& entry) {
  if (entry.id == self_.id) return;
  const Peer* known = directory_.find(entry.id);
  if (!known || known->record.chain != entry.chain) known = set_record(now, hub, entry);
  if (!known) return;
  HubEntry out{
      .relay_index = entry.relay_index, .epoch = 0, .online = entry.online, .candidates = {}};
  const auto info = wire::parse_network_info(entry.network_info);
  if (info && (is_verified(*known, *info) ||
               wire::verify_network_info(*info, known->record.identity_key, own_.network))) {
    out.epoch = info->epoch;
    out.candidates = candidates_of(*info);
    out.is_relay = info->is_relay;
  }
  const std::uint64_t epoch = out.epoch;
  const auto before = known->hubs.find(hub);
  const bool is_new_incarnation = before == known->hubs.end() || before->second.epoch != epoch;
  const bool was_online = known->is_online();
  mutable_directory_.set_hub_entry(hub, entry.id, std::move(out));
  if (was_online && !known->is_online()) mutable_directory_.record_seen(entry.id, now);
  if (Session* session = find(entry.id)) {
    if (is_new_incarnation && epoch != 0) handle_new_incarnation(now, *session, epoch);
    paths_.refresh(now, *session);
  }
  emit(PeerChanged{entry.id});
  out_.forwarding_changed();
}

// Returns null if the certificate is rejected.
const Peer* HubClient::set_record(Instant now, const Id& hub, const EntryUpdated& entry) {
  const auto record = admission_->admit(now, entry.chain);
  if (!record) {
    if (Session* session = find(hub)) admission_->report_rejection(now, *session, record.error());
    return nullptr;
  }
  if (Session* session = find(entry.id); session && session->key != record->session_key) {
    session_control_->apply_key_rotation(now, *session, *record);
  }
  mutable_directory_.set_record(*record);
  const Peer* known = directory_.find(entry.id);
  // The peer may have connected before its entry arrived. Bind that session now so that messages
  // need not wait for HELLO.
  Session* inbound = find_by_key(record->session_key);
  if (known && inbound && !inbound->id && !find(record->id)) {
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

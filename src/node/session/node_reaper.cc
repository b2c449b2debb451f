#include "node/session/node_reaper.h"

namespace ginnel::node {

bool NodeReaper::is_listed(const Id& id) const {
  const Peer* peer = directory_.find(id);
  return id == self_.id || hub_.is_registered(id) || (peer && peer->is_online());
}

bool NodeReaper::is_present(Instant now, const Id& id) const {
  // A peer without a hub cannot tell who is online.
  if (is_listed(id) || (!config_.hub && !hub_client_.has_online_hub())) return true;
  const Session* session = find(id);
  const auto last_activity = session ? session->last_activity() : std::nullopt;
  return last_activity && now - *last_activity <= kSweepInterval;
}

// A hub may reassign a name before this node's own timeout for its holder has passed.
bool NodeReaper::yields_to(const Id& holder, const PeerRecord& claimant) const {
  if (!pins_.ephemeral().contains(holder) || is_listed(holder)) return false;
  // A holder that has only just enrolled may not be listed yet.
  return records::to_wall(pins_.find(holder)->enrolled_at) + kEphemeralTimeout / 2 <
         records::to_wall(claimant.enrolled_at);
}

void NodeReaper::reclaim_for(Instant now, const PeerRecord& claimant) {
  // A successor's certificate can arrive before the revocation of its predecessor.
  for (const Id& former : claimant.former_ids) {
    if (former == self_.id || !pins_.contains(former)) continue;
    pins_.release(former);
    released_.insert(former);
  }
  while (const auto conflict = pins_.find_conflict(claimant)) {
    if (!yields_to(conflict->holder, claimant)) return;
    release_ephemeral(now, conflict->holder, pins_.name_of(conflict->holder));
  }
}

void NodeReaper::release_ephemeral(Instant now, const Id& id, const std::string& name) {
  pins_.release(id);
  if (!pins_.holder_of_name(name)) cluster_.forget(now, name);
  released_.insert(id);
}

void NodeReaper::sweep(Instant now) {
  next_sweep_ = now + kSweepInterval;
  std::erase_if(tracked_, [&](const auto& entry) {  // enrolled again, permanently
    return pins_.contains(entry.first) && !pins_.ephemeral().contains(entry.first);
  });
  for (const Id& id : pins_.ephemeral())
    tracked_.try_emplace(id, Tracked{"", now}).first->second.name = pins_.name_of(id);
  for (auto& [id, node] : tracked_) {
    if (is_present(now, id)) node.last_present = now;
    if (now - node.last_present >= kEphemeralTimeout) release_ephemeral(now, id, node.name);
  }
}

void NodeReaper::forget(Instant now, const Id& id) {
  hub_.unregister(now, id);
  if (const Session* session = find(id))
    session_control_->drop_session(session->handle, {Errc::kUnreachable, "the peer is gone", ""});
  if (const Peer* peer = directory_.find(id);
      peer && directory_.key_owner(peer->record.session_key).value_or(id) == id)
    handshakes_.forget(now, peer->record.session_key);
  sessions_.forget(id);
  nodes_.remove(id);
  tracked_.erase(id);
  emit(PeerChanged{id});
}

void NodeReaper::handle_timeout(Instant now) {
  if (next_sweep_ <= now) sweep(now);
  if (released_.empty()) return;
  for (const Id& id : std::exchange(released_, {})) forget(now, id);
  out_.forwarding_changed();
  observer_->registry_changed(now);
  observer_->nodes_changed(now);
}

std::optional<Instant> NodeReaper::next_timeout() const {
  if (!released_.empty()) return Instant{};
  if (tracked_.empty() && pins_.ephemeral().empty()) return std::nullopt;
  return next_sweep_;
}

}  // namespace ginnel::node

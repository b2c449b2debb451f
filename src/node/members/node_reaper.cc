#include "node/members/node_reaper.h"

#include "node/hub/lease_issuer.h"
#include "node/hub/registrar.h"
#include "node/messaging/streams.h"

namespace ginnel::node {
namespace {

// A release scans the pins and the metadata, so a mass outage must not be handled in one turn.
constexpr std::size_t kReleasesPerSweep = 32;
constexpr Nanoseconds kBacklogSweepInterval = 100ms;

}  // namespace

bool NodeReaper::is_listed(const Id& id) const {
  const Peer* peer = directory_.find(id);
  return id == self_.id || (registrar_ && registrar_->is_registered(id)) ||
         (peer && peer->is_online());
}

bool NodeReaper::is_present(Instant now, const Id& id) const {
  // A peer without a hub cannot tell who is online.
  if (is_listed(id) || (!config_.hub && !hub_client_.has_online_hub())) return true;
  // Streams outlast an outage, unless a successor is waiting. A hub must free the name on time.
  if (!config_.hub && !awaited_.contains(id) && streams_.has_open(id)) return true;
  const Session* session = find(id);
  const auto last_activity = session ? session->last_activity() : std::nullopt;
  return last_activity && now - *last_activity <= kSweepInterval;
}

bool NodeReaper::has_stopped(const Id& id) const {
  const Sighting* seen = registrar_ ? registrar_->find_sighting(id) : nullptr;
  return seen && seen->has_stopped;
}

// A name that an admin has chosen does not pass early to a node that chose it for itself.
bool NodeReaper::outranks(const Id& holder, const PeerRecord& claimant) const {
  const auto is_bound = [](const auto& x) {
    return x.provenance.is_name_bound || x.name != x.enrolled_name;
  };
  const Pins::Entry& pin = *pins_.find(holder);
  return pin.name == claimant.name && is_bound(pin) && !is_bound(claimant);
}

// A hub may reassign a name before this node's own timeout for its holder has passed.
bool NodeReaper::yields_to(const Id& holder, const PeerRecord& claimant) const {
  if (!pins_.ephemeral().contains(holder) || has_stopped(claimant.id)) return false;
  if (has_stopped(holder)) return true;
  if (is_listed(holder)) return false;
  const Pins::Entry& pin = *pins_.find(holder);
  const Nanoseconds lead =
      records::to_wall(claimant.enrolled_at) - records::to_wall(pin.enrolled_at);
  // A holder that has only just enrolled may not be listed yet. That is not the reason if it has
  // come and gone, or if its own hub has reassigned the name.
  const Session* session = find(holder);
  const Peer* peer = directory_.find(holder);
  const bool has_gone = peer && (peer->last_seen || !session || !session->is_ready());
  const bool is_reassigned = pin.provenance.issuer == claimant.provenance.issuer;
  return has_gone || is_reassigned ? lead >= 0s : lead > kEphemeralTimeout / 2;
}

void NodeReaper::reclaim_if_stopped(Instant now, const std::string& name) {
  const auto holder = pins_.holder_of_name(name);
  if (holder && pins_.ephemeral().contains(*holder) && has_stopped(*holder))
    release_ephemeral(now, *holder, name);
}

void NodeReaper::reclaim_for(Instant now, const PeerRecord& claimant) {
  // A successor's certificate can arrive before the revocation of its predecessor.
  for (const Id& former : claimant.former_ids) {
    if (former == self_.id || !pins_.contains(former)) continue;
    pins_.release(former);
    released_.insert(former);
  }
  while (const auto conflict = pins_.find_conflict(claimant)) {
    const Id& holder = conflict->holder;
    if (pins_.ephemeral().contains(holder) && outranks(holder, claimant)) {
      awaited_.insert(holder);
      return;
    }
    if (!yields_to(holder, claimant)) {
      if (pins_.ephemeral().contains(holder) && is_listed(holder)) contested_.insert(holder);
      return;
    }
    release_ephemeral(now, holder, pins_.name_of(holder));
  }
}

void NodeReaper::release_ephemeral(Instant now, const Id& id, const std::string& name) {
  // A node that was renamed, or lost its suffix, also has gossip state under its earlier name.
  std::set<std::string> names{name};
  if (const Pins::Entry* pin = pins_.find(id))
    names.insert({pin->enrolled_name, records::with_suffix(pin->enrolled_name, id)});
  pins_.release(id);
  for (const std::string& used : names) {
    if (!pins_.holder_of_name(used)) cluster_.forget(now, used);
  }
  released_.insert(id);
}

// The last node that this hub gave a suffix because of `crashed`. One that ran alongside it is a
// replica, and keeps its name.
std::optional<Id> NodeReaper::find_heir(const Id& crashed) const {
  const Pins::Entry* holder = pins_.find(crashed);
  if (!registrar_ || !holder || has_stopped(crashed)) return std::nullopt;
  const Sighting* seen = registrar_->find_sighting(crashed);
  std::uint64_t latest = seen ? seen->last_seen : 0;
  std::optional<Id> out;
  for (const Id& id : pins_.ephemeral()) {
    const Pins::Entry& pin = *pins_.find(id);
    if (pin.provenance.issuer != self_.id || pin.enrolled_at < latest ||
        !registrar_->is_registered(id) || pin.name != records::with_suffix(holder->name, id))
      continue;
    latest = pin.enrolled_at;
    out = id;
  }
  return out;
}

// LEASE is unreliable, so it is repeated until the node has taken the name.
void NodeReaper::offer_names(Instant now) {
  std::erase_if(heirs_, [&](const auto& heir) {
    Session* session = find(heir.first);
    const Peer* peer = directory_.find(heir.first);
    return heir.second <= now || !session || !peer ||
           !leases_->offer_name(now, *session, *records::parse_certificate(peer->record.chain));
  });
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
    if (now - node.last_present < kEphemeralTimeout) continue;
    if (released_.size() >= kReleasesPerSweep) {
      next_sweep_ = now + kBacklogSweepInterval;
      continue;
    }
    if (const auto heir = find_heir(id)) heirs_[*heir] = now + kEphemeralTimeout;
    release_ephemeral(now, id, node.name);
  }
  offer_names(now);
}

void NodeReaper::forget(Instant now, const Id& id) {
  session_control_->unregister(now, id);
  if (const Session* session = find(id))
    session_control_->drop_session(session->handle, {Errc::kUnreachable, "the peer is gone", ""});
  if (const Peer* peer = directory_.find(id);
      peer && directory_.key_owner(peer->record.session_key).value_or(id) == id)
    handshakes_.forget(now, peer->record.session_key);
  sessions_.forget(id);
  if (registrar_) registrar_->directory().remove(now, id, directory::Removal::Reason::kSilent);
  nodes_.remove(id);
  tracked_.erase(id);
  emit(PeerChanged{id});
}

bool NodeReaper::handle_timeout(Instant now) {
  if (next_sweep_ <= now) sweep(now);
  bool has_vacancy = std::erase_if(contested_, [&](const Id& id) { return !is_listed(id); }) > 0;
  has_vacancy |= std::erase_if(awaited_, [&](const Id& id) { return !pins_.contains(id); }) > 0;
  if (released_.empty()) return has_vacancy;
  for (const Id& id : std::exchange(released_, {})) forget(now, id);
  observer_->registry_changed(now);
  observer_->nodes_changed(now);
  return has_vacancy;
}

std::optional<Instant> NodeReaper::next_timeout() const {
  const auto is_vacant = [&](const Id& id) { return !is_listed(id); };
  if (!released_.empty() || std::ranges::any_of(contested_, is_vacant)) return Instant{};
  if (tracked_.empty() && pins_.ephemeral().empty()) return std::nullopt;
  return next_sweep_;
}

}  // namespace ginnel::node

#include "node/members/directory/directory_client.h"

#include "node/hub/registrar.h"
#include "node/paths/hub_client/peer_cache.h"
#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

using directory::Completeness;

// After a partial response, a node has this long to reach the other hubs, if need be by relay.
// Waiting indefinitely would let a member block all publishers by registering with only one hub.
constexpr Nanoseconds kOtherHubsTimeout = 10s;
// Changes to the profile and the watches are coalesced while this much is unacknowledged.
constexpr std::size_t kWatchBacklogBytes = std::size_t{16} << 10;
// Long enough that a peer's restart causes no write. A hub must not forget a new subscriber.
constexpr Nanoseconds kPeerCacheWriteDelay = 5s, kHubCacheWriteDelay = 100ms;
// An unlisted entry stays on disk this long, since most return.
constexpr Nanoseconds kCachePruneDelay = 10min;
constexpr std::array kAllKeys{directory::kAll};

}  // namespace

void DirectoryClient::start(Instant now, const PersistentState& stored, bool is_only_node) {
  started_at_ = now;
  cache_.load(stored.directory);
  for (const auto& [id, parts] : cache_.entries()) {
    // A router or relay may be cached without ever having been used.
    const bool is_global = parts.profile && parts.profile->is_global;
    if (!is_global) watches_.keep(id);
  }
  // The cache does not cover everything, so the network was large when this node last ran.
  if (!cache_.entries().empty() && std::ranges::count(cache_.covered(), directory::kAll) == 0)
    watches_.assume_large();
  was_complete_ = is_only_node && cache_.entries().empty() && !knows_hubs();
  if (!was_complete_) starting_until_ = now + (config_.hub ? kResyncDuration : kReconnectGrace);
  set_global(now, GlobalRole::kRelay, config_.hub || config_.is_peer_relay());
  if (config_.hub) {
    activate(now, self_.id);
    timers_.set(Timer::kRestore, now);
    review_at(now);
  } else if (!config_.stop_without_hubs && !cache_.entries().empty()) {
    timers_.set(Timer::kRestore, now + PeerCache::kHubGracePeriod);
  }
}

// --- This node's profile

void DirectoryClient::advertise(Instant now, const std::vector<KcpStreamKey>& channels) {
  std::vector<wire::ChannelName> names;
  for (const KcpStreamKey& key : channels) names.push_back({key.kind, key.channel});
  ByteVector set = wire::make_channel_set(names);
  if (set == profile_.channels) return;
  profile_.channels = std::move(set);
  publish_profile(now);
}

void DirectoryClient::set_member(Instant now, directory::Member member) {
  profile_.member = std::move(member);
  publish_profile(now);
}

void DirectoryClient::set_global(Instant now, GlobalRole role, bool is_set) {
  if (is_set) global_roles_.insert(role);
  if (!is_set) global_roles_.erase(role);
  const bool is_global = !global_roles_.empty();
  if (std::exchange(profile_.is_global, is_global) != is_global) publish_profile(now);
}

void DirectoryClient::add_metadata_owner(Instant now, const Id& id) {
  if (registrar_) registrar_->directory().add_metadata_owner(now, id);
}

void DirectoryClient::publish_profile(Instant now) {
  for (auto& [hub, view] : views_) view.has_sent_profile = false;
  for (const auto& [handle, session] : sessions_.hubs()) wake(*session);
  if (registrar_) registrar_->directory().handle_profile(now, self_.id, encode(profile_));
}

// --- Hubs

// The listings stay until the hub has replaced them.
void DirectoryClient::activate(Instant now, const Id& hub) {
  HubView& view = views_[hub];
  const std::uint64_t epoch = find(hub) ? find(hub)->hello.peer_epoch() : 0;
  // A hub that has restarted may lack a subscriber only because that has not returned yet.
  if (std::exchange(view.epoch, epoch) != epoch) view.former_subscribers.clear();
  view.is_active = true;
  view.has_sent_profile = false;
  view.visibility = {};
  view.held_synced.reset();
  watches_.start(now, hub);
}

void DirectoryClient::deactivate(Instant now, const Id& hub) {
  HubView& view = views_.at(hub);
  view.is_active = false;
  view.watches.restart();
  view.incomplete.clear();
  view.held_synced.reset();
  mutable_directory_.remove_hub(hub);
  for (const auto& [id, listing] : std::exchange(view.listings, {})) {
    if (listing.missing != 0) complete_listings(now, id);
    if (subscribers_.last_profile(id)) view.former_subscribers.push_back(id);
    refresh_subscriber(now, id);
    refresh_member(now, id, false);
  }
}

void DirectoryClient::handle_session_up(Instant now, const Session& session) {
  const Id& id = *session.id;
  subscribers_.set_stopped(id, false);
  if (session.is_to_hub() && id.is_hub()) activate(now, id);
  watches_.cover(now, id);
  if (!config_.hub) unsaved_.insert(id);
  review(now);
}

void DirectoryClient::handle_goodbye(Instant now, const Session& session, ConstBytes body) {
  if (!wire::parse<wire::Goodbye>(body)) return;
  const Id& id = *session.id;
  subscribers_.set_stopped(id, true);
  if (registrar_ && registrar_->is_registered(id))
    has_last_node_left_ = registrar_->registered_count() == 1;
  review_at(now);
}

// Sends the newest certificates first, since a backup is most likely to lack those.
void DirectoryClient::handle_resync_request(Session& hub, ConstBytes body) {
  const auto since = out_.parsed(records::decode<std::uint64_t>(body));
  if (!since) return;
  std::vector<const PeerRecord*> recent;
  for (const auto& [id, peer] : directory_.peers()) {
    if (peer.record.enrolled_at >= *since && !id.is_hub()) recent.push_back(&peer.record);
  }
  std::ranges::sort(recent, std::ranges::greater{}, &PeerRecord::enrolled_at);
  for (const PeerRecord* record : recent) {
    if (SessionTable::control_outstanding(hub) > wire::kControlMessageBytesMax)
      return out_.count_drop(DropReason::kControlBacklog);
    sessions_.send_control(hub, wire::ControlType::kResyncResponse, record->chain);
  }
  // The empty response claims that the list is complete, which a node in a large network cannot.
  if (!is_partial()) sessions_.send_control(hub, wire::ControlType::kResyncResponse, {});
}

void DirectoryClient::handle_hubs_changed(Instant now) {
  for (const auto& [hub, view] : views_) {
    const Session* session = find(hub);
    const bool is_lost = !session || !session->is_to_hub() || !session->has_key_pair;
    if (view.is_active && is_lost && hub != self_.id) deactivate(now, hub);
    if (!config_.hub && watches_.is_online(hub)) timers_.stop(Timer::kRestore);
  }
  review(now);
}

void DirectoryClient::handle_resume(Instant now) {
  for (auto& [hub, view] : views_) {
    if (hub != self_.id) view.watches.require_sync();
  }
  for (const auto& [handle, session] : sessions_.hubs()) wake(*session);
  review(now);
}

void DirectoryClient::pump(Instant now, Session& session) {
  if (!session.is_to_hub() || !session.id || !session.id->is_hub() || !session.is_ready() ||
      !session.has_key_pair || !session.has_streams())
    return;
  HubView& view = views_[*session.id];
  if (!view.is_active) activate(now, *session.id);
  watches_.start_lookups(now);
  const auto send = [&](wire::ControlType type, ConstBytes body) {
    return SessionTable::control_outstanding(session) < kWatchBacklogBytes &&
           sessions_.send_control(session, type, body);
  };
  view.watches.flush(config_.watch_limit, std::bind_front(send, wire::ControlType::kWatch));
  if (!view.has_sent_profile && SessionTable::control_outstanding(session) < kWatchBacklogBytes)
    view.has_sent_profile = send(wire::ControlType::kProfile, encode(profile_));
}

void DirectoryClient::read_own_directory(Instant now) {
  if (!registrar_) return;
  directory::Server& server = registrar_->directory();
  const auto send_watch = [&](ConstBytes body) { return server.handle_watch(self_.id, body); };
  ByteVector update;
  const auto receive = [&](ConstBytes body) {
    update = to_vector(body);
    return true;
  };
  for (;;) {
    views_.at(self_.id).watches.flush(0, send_watch);
    if (!server.send_next(now, self_.id, receive)) break;
    handle_update(now, self_.id, update);
  }
  server.handle_acknowledged(now, self_.id);
  review(now);
}

// --- Coverage

bool DirectoryClient::is_complete() const {
  if (config_.hub && !knows_hubs()) return true;
  return std::ranges::any_of(views_, [&](const auto& entry) {
    return watches_.is_online(entry.first) && entry.second.watches.is_answered(directory::kAll);
  });
}

bool DirectoryClient::is_loaded() const {
  return std::ranges::any_of(views_, [&](const auto& entry) {
    return watches_.is_online(entry.first) && entry.second.watches.is_synced();
  });
}

// Whether the hubs have reported every subscriber with one of the keys, which have been watched
// from `since`. One complete answer is enough. A partial one means that another hub has a
// subscriber which that hub lacks, so it counts only after the others have had time to answer.
bool DirectoryClient::is_current(Instant now, std::span<const directory::Key> keys,
                                 Instant since) const {
  bool has_partial_answer = false, have_all_answered = true;
  for (const auto& [hub, view] : views_) {
    if (!watches_.is_online(hub)) continue;
    const directory::WatchList& watches = view.watches;
    const bool has_answered =
        watches.is_synced() && watches.completeness() != Completeness::kWaiting &&
        std::ranges::all_of(keys, [&](directory::Key key) { return watches.is_answered(key); });
    if (has_answered && watches.completeness() == Completeness::kComplete) return true;
    has_partial_answer |= has_answered && now >= *view.synced_at + kOtherHubsTimeout;
    have_all_answered &= has_answered;
  }
  return has_partial_answer &&
         (have_all_answered || since == Instant() || now >= since + kOtherHubsTimeout);
}

// Whether the silence of a subscriber is its own outage rather than ours.
bool DirectoryClient::is_connected(Instant now) const {
  return (registrar_ && registrar_->registered_count() > 0) || has_last_node_left_ ||
         is_current(now, {});
}

ChannelDirectory::Coverage DirectoryClient::coverage(Instant now, const KcpStreamKey& channel) {
  WatchManager::Channel* watched = watches_.use_channel(now, {channel.kind, channel.channel});
  if (watched ? is_current(now, watched->keys, watched->since) : is_current(now, kAllKeys)) {
    if (watched && !std::exchange(watched->was_current, true)) schedule_save(now);
    return Coverage::kCurrent;
  }
  if (was_complete_ || (watched && watched->was_current)) {
    // Without an answer, an earlier list is stale unless this node is its own source: it has no
    // hubs at all, or is itself a hub with which nodes are registered.
    const bool is_source = !knows_hubs() || (config_.hub && is_connected(now));
    return is_source ? Coverage::kCurrent : Coverage::kStale;
  }
  // A hub that reaches no other node must still be able to publish to itself.
  const bool is_abandoned = config_.hub && !connected_at_ && now >= started_at_ + kReconnectGrace;
  return is_abandoned ? Coverage::kStale : Coverage::kUnknown;
}

std::vector<ChannelDirectory::Listener> DirectoryClient::listeners(
    const KcpStreamKey& channel) const {
  std::vector<Listener> out = subscribers_.listeners(channel);
  // A subscriber is missing from the Directory if its certificate was rejected. If only the dates
  // were wrong, this node's clock may be at fault, so the subscriber is reported rather than
  // hidden.
  for (Listener& listener : out) listener.has_clock_conflict = !directory_.find(listener.id);
  std::erase_if(out, [&](const Listener& listener) {
    return listener.has_clock_conflict && !clock_conflicts_.contains(listener.id);
  });
  return out;
}

void DirectoryClient::review_at(Instant at) {
  timers_.set(Timer::kReview, *earlier(timers_.deadline(Timer::kReview), at));
}

// Cheap enough to run after any change.
void DirectoryClient::review(Instant now) {
  watches_.review_size();
  if (std::exchange(was_on_demand_, is_on_demand()) != is_on_demand()) out_.paths_changed();
  // A hub's own list is loaded at once, but its nodes need time to return.
  if (starting_until_ && (now >= *starting_until_ || (!config_.hub && is_loaded()))) {
    starting_until_.reset();
    out_.paths_changed();
  }
  if (registrar_ && registrar_->registered_count() > 0) has_last_node_left_ = false;
  const bool before = was_complete_;
  const auto is_selective = [&](const auto& entry) {
    return watches_.is_online(entry.first) && !entry.second.watches.mode_of(directory::kAll);
  };
  if (std::ranges::any_of(views_, is_selective)) was_complete_ = false;
  if (is_current(now, kAllKeys)) was_complete_ = true;
  subscribers_.set_connected(now, is_connected(now));
  if (registrar_) {
    finish_starting(now);
    registrar_->directory().set_completeness(now, !was_complete_      ? Completeness::kWaiting
                                                  : indirect_.empty() ? Completeness::kComplete
                                                                      : Completeness::kPartial);
  }
  if (was_complete_ != before || !unsaved_.empty()) schedule_save(now);
  for (const auto& [hub, view] : views_) {
    const Instant end = view.synced_at.value_or(Instant()) + kOtherHubsTimeout;
    const bool is_partial = watches_.is_online(hub) && view.watches.is_synced() &&
                            view.watches.completeness() == Completeness::kPartial;
    if (is_partial && end > now) review_at(end);
  }
}

// A hub that has just started knows only the subscribers that it has saved. Others may have
// subscribed while it was down, so it reports kWaiting while the active nodes reconnect. If there
// are other hubs, that time starts only when it is in touch with some node, because it may itself
// be cut off from a network that works.
void DirectoryClient::finish_starting(Instant now) {
  if (!connected_at_ && is_connected(now)) connected_at_ = now;
  if (was_complete_ || (knows_hubs() && !connected_at_)) return;
  const Instant end = (knows_hubs() ? *connected_at_ : started_at_) + kResyncDuration;
  if (now < end) return review_at(end);
  was_complete_ = true;
}

// --- The cache

void DirectoryClient::schedule_save(Instant now) {
  if (timers_.is_set(Timer::kSave)) return;
  timers_.set(Timer::kSave, now + (config_.hub ? kHubCacheWriteDelay : kPeerCacheWriteDelay));
}

void DirectoryClient::schedule_prune(Instant now) {
  if (!timers_.is_set(Timer::kPrune)) timers_.set(Timer::kPrune, now + kCachePruneDelay);
}

void DirectoryClient::save() {
  timers_.stop(Timer::kSave);
  for (const Id& id : std::exchange(unsaved_, {})) save_entry(id);
  if (config_.hub || !is_loaded()) return;
  std::vector<directory::Key> covered;
  if (was_complete_ && watches_.is_everything_needed()) covered.push_back(directory::kAll);
  for (const auto& [key, channel] : watches_.channels()) {
    if (channel.was_current) covered.push_back(key);
  }
  cache_.set_covered(std::move(covered));
}

// A hub saves only its subscribers, since the Registrar saves the registered nodes.
void DirectoryClient::save_entry(const Id& id) {
  const Peer* peer = directory_.find(id);
  ProfilePtr profile = subscribers_.last_profile(id);
  if (!peer || (config_.hub ? !profile : !watches_.is_needed(id))) return cache_.erase(id);
  const EntryParts* cached = cache_.find(id);
  if (const Listing* listing = find_online(id).second) {
    if (!profile) profile = listing->parts.profile;
  } else if (!profile && (!cached || !cached->profile || cached->profile->channels.empty())) {
    return;
  }
  cache_.put(id, peer->record.chain, profile);
}

void DirectoryClient::restore(Instant now) {
  for (const auto& [id, parts] : cache_.entries()) {
    if (!directory_.find(id) && admit(now, Id(), id, parts.certificate)) emit(PeerChanged{id});
    if (!subscribers_.last_profile(id) && !find_online(id).second)
      subscribers_.update(now, id, {}, parts.profile);
    if (registrar_) list_as_offline(now, id, parts);
  }
  for (const directory::Key key : cache_.covered()) {
    if (key == directory::kAll) {
      was_complete_ = true;
    } else {
      watches_.channels()[key].was_current = true;
    }
  }
  out_.forwarding_changed();
  observer_->nodes_changed(now);
}

// A saved subscriber may be dead, or may only be waiting for its next attempt to reconnect. As a
// suspect, it delays no publisher, and the messages that it misses are reported.
void DirectoryClient::list_as_offline(Instant now, const Id& id, const EntryParts& parts) {
  const Peer* peer = directory_.find(id);
  if (!peer || !parts.profile || registrar_->is_registered(id)) return;
  directory::Server& server = registrar_->directory();
  server.handle_profile(now, id, encode(*parts.profile));
  server.publish(now, id, {.certificate = peer->record.chain, .keys = keys_of(peer->record)});
  server.mark_offline(now, id);
}

// Erases the cached entries that no hub lists. In a large network, a kept peer's certificate stays,
// because it makes the next start watch that peer, and nothing else would reveal its return.
void DirectoryClient::prune(Instant now) {
  if (!is_connected(now)) return;
  std::vector<Id> unlisted;
  for (const auto& [id, parts] : cache_.entries()) {
    if (!find_online(id).second && !subscribers_.last_profile(id)) unlisted.push_back(id);
  }
  for (const Id& id : unlisted) {
    if (!watches_.is_everything_needed() && watches_.is_kept(id) && pins_.contains(id)) {
      cache_.put(id, SharedBytes(cache_.find(id)->certificate), nullptr);
    } else {
      cache_.erase(id);
      watches_.release(id);
    }
  }
}

// A verified pin stays, so no other node can take the name or the addresses.
void DirectoryClient::evict(const Id& id) {
  for (auto& [hub, view] : views_) {
    view.listings.erase(id);
    view.incomplete.erase(id);
    view.blocking.erase(id);
  }
  subscribers_.remove(id);
  cache_.erase(id);
  observer_->peer_evicted(id);
  if (!directory_.find(id)->record.is_verified) pins_.release(id);
  mutable_directory_.remove(id);
  emit(PeerChanged{id});
}

// --- Timers

void DirectoryClient::handle_timeout(Instant now) {
  if (const auto due = next_timeout(); !due || *due > now) return;
  if (timers_.take_expired(Timer::kRestore, now)) restore(now);
  while (const auto id = fetch_deadlines_.take_expired(now)) complete_listings(now, *id, true);
  const auto is_listed = [&](const Id& id) {
    return std::ranges::any_of(views_, [&](const auto& hub) { return hub.second.find(id); });
  };
  while (const auto id = subscribers_.take_absent(now, is_listed)) refresh_subscriber(now, *id);
  if (timers_.take_expired(Timer::kClockRetry, now)) {
    for (const Id& id : std::exchange(clock_conflicts_, {})) {
      for (const auto& [hub, view] : views_) apply(now, hub, id, Repeat::kYes);
      const EntryParts* cached = subscribers_.last_profile(id) ? cache_.find(id) : nullptr;
      if (cached && !directory_.find(id) && admit(now, Id(), id, cached->certificate))
        emit(PeerChanged{id});
    }
    observer_->nodes_changed(now);
  }
  if (const auto unused = watches_.sweep(now)) {
    for (const Id& id : *unused) evict(id);
    for (auto& [hub, view] : views_) release_synced(now, view);
    save();
    if (!unused->empty()) observer_->nodes_changed(now);
  }
  if (timers_.take_expired(Timer::kSave, now)) save();
  if (timers_.take_expired(Timer::kPrune, now)) prune(now);
  const bool may_change_coverage = timers_.take_expired(Timer::kReview, now);
  read_own_directory(now);
  review(now);
  if (may_change_coverage) observer_->nodes_changed(now);
}

std::optional<Instant> DirectoryClient::next_timeout() const {
  return earlier(earlier(earlier(timers_.next(), starting_until_), fetch_deadlines_.next()),
                 earlier(subscribers_.next_timeout(), watches_.next_timeout()));
}

}  // namespace ginnel::node

#include "node/members/directory/watch_manager.h"

namespace ginnel::node {
namespace {

using directory::kAll;

constexpr Nanoseconds kLookupLifetime = 60s;
// How long a channel, the relays or everything stay watched after the last use.
constexpr Nanoseconds kWatchLifetime = 10min;
constexpr Nanoseconds kWatchSweepInterval = 60s;

bool is_selective(const HubView& view) { return view.is_active && !view.watches.mode_of(kAll); }

}  // namespace

bool WatchManager::is_online(const Id& hub) const {
  const Session* session = find(hub);
  return session && session->is_to_online_hub() && views_.at(hub).is_active;
}

bool WatchManager::has_online_hub() const {
  return std::ranges::any_of(views_, [&](const auto& entry) { return is_online(entry.first); });
}

bool WatchManager::wants_all(Instant now) const {
  return always_watches_all() || all_until_ > now || all_holders_.use_count() > 1;
}

bool WatchManager::has_overflowed(directory::Key key) const {
  return config_.watch_limit == 0 || overflowed_.contains(key);
}

bool WatchManager::is_partial() const {
  return !is_everything_needed() && std::ranges::none_of(views_, [](const auto& entry) {
    return entry.second.is_active && entry.second.watches.is_answered(kAll);
  });
}

const directory::Profile* WatchManager::profile_of(const Id& id) const {
  for (const auto& [hub, view] : views_) {
    const Listing* listing = view.find(id);
    if (listing && listing->parts.profile) return &*listing->parts.profile;
  }
  return nullptr;
}

// The key of the Id comes first.
std::vector<directory::Key> WatchManager::keys_of_peer(const Id& id) const {
  const Peer* peer = directory_.find(id);
  if (!peer) return {directory::id_key(id)};
  std::vector<directory::Key> out = keys_of(peer->record);
  if (const auto* profile = profile_of(id))
    std::ranges::copy(profile->keys(), std::back_inserter(out));
  return out;
}

bool WatchManager::is_needed(const Id& id) const {
  if (is_everything_needed() || id.is_hub() || find(id) || kept_.contains(id)) return true;
  if (relays_used_at_ && directory_.relays().contains(id)) return true;
  // Evicting an ephemeral owner of metadata would drop its keys.
  const Peer* peer = directory_.find(id);
  const auto* profile = peer && peer->record.is_ephemeral ? profile_of(id) : nullptr;
  if (profile && profile->is_global) return true;
  return std::ranges::any_of(keys_of_peer(id), [&](directory::Key key) {
    return shared_keys_.contains(key) || lookups_.contains(key);
  });
}

// --- What to watch

bool WatchManager::look_up(directory::Key key) {
  bool is_pending = false, is_watched = false;
  for (const auto& [hub, view] : views_) {
    if (!is_online(hub)) continue;
    is_pending |= !view.watches.is_answered(key);
    is_watched = true;
  }
  if (is_watched && !is_pending) return false;
  if (!lookups_.contains(key) && new_lookups_.size() < kLookupsMax) new_lookups_.insert(key);
  for (const auto& [hub, view] : views_) wake_hub(hub);
  return is_pending;
}

void WatchManager::start_lookups(Instant now) {
  for (const directory::Key key : std::exchange(new_lookups_, {})) {
    if (lookups_.size() >= kLookupsMax) {
      const auto has_answered = [&](const auto& entry) {
        return entry.second.watches.is_answered(lookup_expiries_.front().second);
      };
      if (std::ranges::none_of(views_, has_answered)) return;  // the callers try again
      end_oldest_lookup();
    }
    lookups_.insert(key);
    lookup_expiries_.emplace_back(now + kLookupLifetime, key);
    add(now, key, Mode::kLookup);
  }
}

void WatchManager::end_oldest_lookup() {
  const directory::Key key = lookup_expiries_.front().second;
  lookup_expiries_.pop_front();
  lookups_.erase(key);
  for (auto& [hub, view] : views_) {
    if (view.watches.mode_of(key) == Mode::kLookup) view.watches.remove(key);
  }
}

WatchManager::Channel* WatchManager::use_channel(Instant now, const wire::ChannelName& name) {
  if (is_everything_needed() && channels_.empty()) return nullptr;
  const directory::Key first = directory::channel_key(wire::hash_of_channel(name));
  if (is_everything_needed() && !channels_.contains(first)) return nullptr;
  if (channels_.size() >= kSelectiveKeysMax && !channels_.contains(first)) {
    watch_all(now);
    return nullptr;
  }
  Channel& channel = channels_[first];
  channel.last_used = now;
  if (!channel.keys.empty()) return &channel;
  if (has_online_hub()) channel.was_current = false;  // the cache is no longer needed
  channel.since = now;
  for (const std::uint64_t hash : wire::hashes_matching(name))
    channel.keys.push_back(directory::channel_key(hash));
  shared_keys_.insert(channel.keys.begin(), channel.keys.end());
  for (const directory::Key key : channel.keys) add(now, key, Mode::kUnlimited);
  return &channel;
}

void WatchManager::set_reachable(Instant now, std::vector<directory::Key> keys) {
  if (keys == reachable_) return;
  reachable_ = std::move(keys);
  reconcile(now);
}

void WatchManager::set_routers(Instant now, std::set<directory::Key> keys) {
  if (keys == routers_) return;
  routers_ = std::move(keys);
  reconcile(now);
}

void WatchManager::use_relays(Instant now) {
  if (!std::exchange(relays_used_at_, now)) reconcile(now);
}

std::shared_ptr<void> WatchManager::watch_all(Instant now) {
  all_until_ = now + kWatchLifetime;
  if (std::ranges::any_of(views_, [](const auto& entry) { return is_selective(entry.second); }))
    reconcile(now);
  return all_holders_;
}

// Watches the peer's Id unless another watch matches it already, or this node would never learn
// that it has gone offline. A lookup does not count, since it can end at any time.
void WatchManager::cover(Instant now, const Id& id) {
  std::vector<directory::Key> keys;
  for (auto& [hub, view] : views_) {
    if (!is_selective(view)) continue;
    if (keys.empty()) keys = keys_of_peer(id);
    const auto is_watched = [&watches = view.watches](directory::Key key) {
      return watches.mode_of(key).value_or(Mode::kLookup) != Mode::kLookup;
    };
    if (std::ranges::any_of(keys, is_watched)) continue;
    // If the hub removes the entry before the watch arrives, the watch matches nothing, and this
    // node would keep the old listing. A fetch is answered with a Removal in that case.
    if (view.find(id) && !view.watches.mode_of(keys.front())) view.watches.fetch(id, 0);
    view.watches.add(keys.front(), Mode::kUnlimited);
    wake_hub(hub);
    if (view.watches.size() > kSelectiveKeysMax) watch_all(now);
  }
}

void WatchManager::keep(const Id& id) {
  if (kept_.size() < kKeptPeersMax && id != self_.id) kept_.insert(id);
}

void WatchManager::add(Instant now, directory::Key key, Mode mode) {
  schedule_sweep(now);
  for (auto& [hub, view] : views_) {
    if (!is_selective(view)) continue;
    view.watches.add(key, mode);
    wake_hub(hub);
    if (view.watches.size() > kSelectiveKeysMax) watch_all(now);
  }
}

// --- Reconciliation

// The network may have shrunk since a watch overflowed, so the limited watches are tried again. All
// hubs get the same keys, so this is skipped while another hub is connected, which would have to
// send its entries again.
void WatchManager::start(Instant now, const Id& hub) {
  const auto is_other = [&](const auto& entry) {
    return entry.first != hub && entry.second.is_active;
  };
  if (std::ranges::none_of(views_, is_other)) overflowed_.clear();
  views_.at(hub).watches.restart();
  reconcile(now);
}

void WatchManager::handle_overflow(Instant now, const Id& hub,
                                   const directory::Overflow& overflow) {
  directory::WatchList& watches = views_.at(hub).watches;
  const bool was_answered = watches.is_answered(overflow.key);
  if (!watches.handle(overflow)) return;
  overflowed_.insert(overflow.key);
  // The network has outgrown the watch. The peers that it brought are kept, so that names do not
  // vanish from the hosts file because some other node has joined.
  const bool has_grown = overflow.key == kAll ? !std::exchange(is_large_, true) : was_answered;
  for (const auto& [id, peer] : directory_.peers()) {
    if (!has_grown) break;
    if (overflow.key == kAll || std::ranges::count(keys_of_peer(id), overflow.key) > 0) keep(id);
  }
  // The hub sends no changes between the overflow and the new watches, so a peer that left
  // meanwhile would stay listed. Starting over makes the hub repeat what is still there.
  if (was_answered) watches.restart();
  if (!watches.is_synced()) watches.require_sync();
  reconcile(now);
}

void WatchManager::review_size() {
  const auto is_small = [](const auto& entry) {
    const directory::WatchList& watches = entry.second.watches;
    return watches.mode_of(kAll) == Mode::kLimited && watches.is_answered(kAll);
  };
  if (is_large_ && !has_overflowed(kAll) && std::ranges::any_of(views_, is_small))
    is_large_ = false;
}

void WatchManager::update_shared_keys() {
  shared_keys_ = routers_;
  shared_keys_.insert(directory::kEssential);
  if (relays_used_at_) shared_keys_.insert(directory::kRelays);
  for (const directory::Key key : reachable_) {
    if (!has_overflowed(key)) shared_keys_.insert(key);
  }
  for (const auto& [first, channel] : channels_)
    shared_keys_.insert(channel.keys.begin(), channel.keys.end());
}

std::map<directory::Key, WatchManager::Mode> WatchManager::selective_keys(
    const std::set<Id>& evicted) const {
  std::map<directory::Key, Mode> out;
  for (const directory::Key key : shared_keys_) out[key] = Mode::kUnlimited;
  for (const directory::Key key : reachable_) {
    if (out.contains(key) && !routers_.contains(key)) out[key] = Mode::kLimited;
  }
  std::set<Id> peers = kept_;
  for (const auto& [id, peer] : directory_.peers()) peers.insert(id);
  for (const auto& [hub, view] : views_) {
    for (const auto& [id, listing] : view.listings) peers.insert(id);  // even if it was rejected
  }
  for (const Id& id : peers) {
    if (evicted.contains(id)) continue;
    const std::vector<directory::Key> keys = keys_of_peer(id);
    if (std::ranges::none_of(keys, [&](directory::Key key) { return shared_keys_.contains(key); }))
      out.emplace(keys.front(), Mode::kUnlimited);
  }
  for (const directory::Key key : lookups_) out.emplace(key, Mode::kLookup);
  return out;
}

// All hubs get the same keys.
void WatchManager::reconcile(Instant now, const std::set<Id>& evicted) {
  update_shared_keys();
  std::map<directory::Key, Mode> wanted{{kAll, Mode::kLimited}};
  if (always_watches_all() || has_overflowed(kAll)) {
    if (!wants_all(now)) wanted = selective_keys(evicted);
    if (wanted.size() > kSelectiveKeysMax) all_until_ = now + kWatchLifetime;
    if (wants_all(now)) wanted = {{kAll, Mode::kUnlimited}};
    if (!always_watches_all()) schedule_sweep(now);
  }
  for (auto& [hub, view] : views_) {
    if (!view.is_active) continue;
    for (const directory::Key key : view.watches.keys()) {
      if (!wanted.contains(key)) view.watches.remove(key);
    }
    for (const auto& [key, mode] : wanted) view.watches.add(key, mode);
    if (view.watches.has_output()) wake_hub(hub);
  }
}

std::optional<std::set<Id>> WatchManager::sweep(Instant now) {
  if (!sweep_at_ || *sweep_at_ > now) return std::nullopt;
  sweep_at_.reset();
  while (!lookups_.empty() && lookup_expiries_.front().first <= now) end_oldest_lookup();
  if (!lookups_.empty()) schedule_sweep(now);
  std::set<Id> unused;
  // Without a hub, what is known is all there is.
  if (has_online_hub()) {
    std::erase_if(channels_, [&](const auto& entry) {
      return entry.second.last_used + kWatchLifetime <= now;
    });
    if (relays_used_at_ && *relays_used_at_ + kWatchLifetime <= now) relays_used_at_.reset();
    update_shared_keys();
    for (const auto& [id, peer] : directory_.peers()) {
      if (has_overflowed(kAll) && !wants_all(now) && !is_needed(id)) unused.insert(id);
    }
  }
  reconcile(now, unused);
  // reconcile() may have fallen back to watching everything. If that watch was in place already,
  // the hubs would not send the evicted entries again.
  if (wants_all(now)) unused.clear();
  return unused;
}

void WatchManager::schedule_sweep(Instant now) {
  sweep_at_ = earlier(sweep_at_, now + kWatchSweepInterval);
}

void WatchManager::wake_hub(const Id& hub) {
  if (const Session* session = find(hub)) wake(*session);
}

}  // namespace ginnel::node

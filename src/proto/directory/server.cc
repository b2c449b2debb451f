#include "proto/directory/server.h"

#include <algorithm>

#include "proto/wire/network_info.h"

namespace ginnel::directory {
namespace {

constexpr std::size_t kUpdateBytesMax = std::size_t{4} << 10;  // unless one entry is larger
constexpr std::size_t kEntryOverheadBytes = 64;
constexpr std::size_t kPacketOverheadBytes = 100;
// A large profile can leave its node in debt for minutes. Its watchers must still learn that it has
// moved or gone, so such a change waits no longer than this for each of its bytes.
constexpr Nanoseconds kDelayPerByteMax = 8ms;
constexpr Nanoseconds kSnapshotCost = 5ms;
// Paces a scan of names or addresses, most of which match no entry.
constexpr Nanoseconds kLookupCost = 55us;

bool has_left(const std::optional<Profile>& profile) {
  return profile && profile->member && profile->member->has_left;
}

std::size_t bytes_in(const Item& item) {
  const auto* entry = std::get_if<Entry>(&item);
  if (!entry) return kEntryOverheadBytes;
  const auto size = [](const auto& part) { return part.size(); };
  return kEntryOverheadBytes + (entry->network_info ? entry->network_info->size() : 0) +
         std::visit(size, entry->certificate) + std::visit(size, entry->profile);
}

}  // namespace

std::vector<Id> Server::ids_with(const Index& index, Key key, std::size_t count_max) {
  std::vector<Id> out;
  auto entry = index.lower_bound({key, Id()});
  for (; entry != index.end() && entry->first == key && out.size() < count_max; ++entry)
    out.push_back(entry->second);
  return out;
}

void Server::add_row(Index& index, Key key, const Id& id) {
  index.emplace(key, nodes_.find(id)->first);
}

// --- Entries

// Sorted.
std::vector<Key> Server::keys_of(const Node& node) {
  if (!node.listing) return {};
  std::vector<Key> out = parse_profile(node.profile).value_or(Profile()).keys();
  out.insert(out.end(), node.listing->keys.begin(), node.listing->keys.end());
  out.push_back(kAll);
  if (node.owns_metadata) out.push_back(kEssential);
  if (const auto info = wire::parse_network_info(node.listing->network_info);
      info && info->is_relay)
    out.push_back(kRelays);
  std::ranges::sort(out);
  return out;
}

// Applies `edit`, and announces the entry to the watchers of its old and new keys. If Bob leaves a
// channel, its watchers thus receive his entry once more, and see that the channel is missing.
void Server::change(Instant now, const Id& id, Change what,
                    const std::function<void(Node&)>& edit) {
  Node& node = nodes_[id];
  const std::vector<Key> before = keys_of(node);
  const bool was_listed = node.listing.has_value();
  const Hash old_certificate = node.certificate_hash;
  size_ -= node.listing.has_value();
  edit(node);
  size_ += node.listing.has_value();
  const std::vector<Key> after = keys_of(node);
  if (before.empty() && after.empty()) return;
  ++changes_;
  work_.charge(now, id, WorkClass::kUrgent, work_cost::entries(before.size() + after.size()));

  Announcement& pending = announcements_.try_emplace(id, Announcement{now}).first->second;
  pending.what = {static_cast<Parts>(pending.what.parts | what.parts), what.reason};
  pending.fresh |= was_listed ? what.parts : kBothParts;
  if (node.certificate_hash != old_certificate) pending.fresh |= kCertificate;
  for (const Key key : before) {
    if (std::ranges::binary_search(after, key)) continue;
    entries_.erase({key, id});
    if (is_watched(key)) pending.keys[key] = false;
  }
  for (const Key key : after) {
    if (key != kAll) add_row(entries_, key, id);
    if (is_watched(key)) pending.keys[key] |= !std::ranges::binary_search(before, key);
  }
  announce_when_affordable(now, id);
}

bool Server::is_watched(Key key) const { return !ids_with(watchers_, key, 1).empty(); }

std::size_t Server::entry_bytes(const Id& id, Parts parts) const {
  const auto found = nodes_.find(id);
  if (found == nodes_.end() || !found->second.listing) return kEntryOverheadBytes;
  const Node& node = found->second;
  std::size_t out = kEntryOverheadBytes + node.listing->network_info.size();
  if ((parts & kCertificate) != 0) out += node.listing->certificate.size();
  if ((parts & kProfile) != 0) out += node.profile.size();
  return out;
}

void Server::announce_when_affordable(Instant now, const Id& id) {
  const Announcement& pending = announcements_.at(id);
  const std::size_t bytes = kPacketOverheadBytes + entry_bytes(id, pending.fresh);
  const Instant latest = pending.since + kDelayPerByteMax * static_cast<std::int64_t>(bytes);
  if (now < latest && work_.is_exhausted(now, id, WorkClass::kFanOut))
    return deferred_announcements_.set(id,
                                       std::min(latest, work_.ready_at(id, WorkClass::kFanOut)));

  std::set<Id> notified;
  for (const auto& [key, has_grown] : pending.keys)
    notify(now, key, id, pending.what, has_grown, notified);
  work_.charge(now, id, WorkClass::kFanOut, work_cost::fan_out(bytes, notified.size()));
  deferred_announcements_.stop(id);
  announcements_.erase(id);
  await_watchers(now, id, std::move(notified));
  wake_soon(now);
}

void Server::notify(Instant now, Key key, const Id& id, Change what, bool has_grown,
                    std::set<Id>& notified) {
  std::map<std::uint32_t, bool> is_exceeded;  // by limit
  for (const Id& watcher : ids_with(watchers_, key)) {
    Node& node = nodes_.at(watcher);
    // Only a limited watch can overflow, and only when a new entry matches it.
    const bool may_overflow = has_grown && node.watched.at(key);
    if (may_overflow && !is_exceeded.contains(node.limit))
      is_exceeded[node.limit] = exceeds(now, key, node.limit);
    if (may_overflow && is_exceeded[node.limit]) {
      overflow(watcher, node, key);
      overflowing_.insert(watcher);
    } else if (watcher != id) {
      Change& queued = queue_of(node).changes[id];
      queued = {static_cast<Parts>(queued.parts | what.parts), what.reason};
      ++notifications_;
      notified.insert(notified.end(), watcher);
    } else {
      continue;
    }
    due_.insert(watcher);
  }
}

void Server::publish(Instant now, const Id& id, Listing listing) {
  Node& node = nodes_[id];
  if (node.is_online && node.listing == listing) return;
  const bool is_new = !node.listing || node.listing->certificate != listing.certificate;
  change(now, id, {is_new ? default_parts() : Parts{0}}, [&](Node& edited) {
    if (is_new) edited.certificate_hash = hash_of(listing.certificate);
    edited.listing = std::move(listing);
  });
  // A node that returns in the same session does not repeat its watches, but has missed changes. It
  // gets Begin and all matches again.
  if (std::exchange(node.is_online, true) || !node.has_reset) return;
  start_watching(id, node);
  due_.insert(id);
  wake_soon(now);
}

void Server::add_metadata_owner(Instant now, const Id& id) {
  const auto found = nodes_.find(id);
  if (found == nodes_.end() || found->second.owns_metadata) return;
  change(now, id, {default_parts()}, [](Node& node) { node.owns_metadata = true; });
}

void Server::mark_offline(Instant now, const Id& id) {
  const auto found = nodes_.find(id);
  if (found == nodes_.end() || !std::exchange(found->second.is_online, false)) return;
  stop_watching(id, found->second);
  drop_barrier(id);
  release_watcher(now, id);
  const auto profile = parse_profile(found->second.profile);
  if (!profile || profile->channels.empty() || has_left(profile))
    return unlist(now, id, Removal::Reason::kSilent);
  // A subscriber stays listed, without a way to reach it. A publisher that starts now then reports
  // the messages that it misses, instead of overlooking it.
  change(now, id, {}, [](Node& node) {
    node.listing->relay_index = 0;
    node.listing->network_info = {};
  });
}

void Server::expire(Instant now, const Id& id) {
  const auto found = nodes_.find(id);
  if (found != nodes_.end() && !found->second.is_online) unlist(now, id, Removal::Reason::kSilent);
}

void Server::remove(Instant now, const Id& id, Removal::Reason reason) {
  const auto found = nodes_.find(id);
  if (found == nodes_.end()) return;
  stop_watching(id, found->second);
  drop_barrier(id);
  release_watcher(now, id);
  unlist(now, id, reason);
  deferred_profiles_.stop(id);
  next_profiles_.erase(id);
  nodes_.erase(found);
}

void Server::unlist(Instant now, const Id& id, Removal::Reason reason) {
  if (has_left(parse_profile(nodes_.at(id).profile))) reason = Removal::Reason::kLeft;
  change(now, id, {.reason = reason}, [](Node& node) { node.listing.reset(); });
}

bool Server::handle_profile(Instant now, const Id& id, ConstBytes body) {
  if (!parse_profile(body)) return false;
  apply_profile(now, id, SharedBytes(body));
  return true;
}

void Server::apply_profile(Instant now, const Id& id, SharedBytes profile) {
  Node& node = nodes_[id];
  deferred_profiles_.stop(id);
  next_profiles_.erase(id);
  // The node may have undone a deferred change, for which a barrier is waiting.
  if (profile == node.profile) return repeat_entry(now, id);
  if (work_.is_exhausted(now, id, WorkClass::kFanOut)) {
    next_profiles_[id] = std::move(profile);
    return deferred_profiles_.set(id, work_.ready_at(id, WorkClass::kFanOut));
  }
  node.profile_hash = hash_of(profile);
  change(now, id, {kProfile}, [&](Node& edited) { edited.profile = std::move(profile); });
  repeat_entry(now, id);
}

void Server::set_completeness(Instant now, Completeness completeness) {
  const bool was_waiting = std::exchange(completeness_, completeness) == Completeness::kWaiting;
  if (!was_waiting || completeness == Completeness::kWaiting) return;
  for (auto& [id, node] : nodes_) {
    if (!node.is_watching()) continue;
    queue_of(node).needs_synced = true;
    due_.insert(id);
  }
  wake_soon(now);
}

// --- Barriers
//
//   1. handle_announce   waits until the node's latest profile is in effect
//   2. repeat_entry      announces the entry again, as soon as the node can pay for that
//   3. await_watchers    waits until those who were notified have acknowledged it
//   4. answer_barrier    tells the node

// A node that is not watching cannot get the answer. It asks again after its next Begin.
bool Server::handle_announce(Instant now, const Id& id, ConstBytes body) {
  const auto announce = parse_announce(body);
  if (!announce) return false;
  const auto found = nodes_.find(id);
  if (found == nodes_.end() || !found->second.is_watching()) return true;
  drop_barrier(id);
  barriers_[id].version = announce->version;
  if (!next_profiles_.contains(id)) repeat_entry(now, id);
  return true;
}

// A watcher that got a part as a hash may still be fetching it. With both parts in full, to have
// received the entry is to be able to use it.
void Server::repeat_entry(Instant now, const Id& id) {
  const auto found = barriers_.find(id);
  if (found == barriers_.end() || found->second.awaits != Barrier::Awaits::kLatestProfile) return;
  found->second.awaits = Barrier::Awaits::kAnnouncement;
  change(now, id, {kBothParts}, [](Node&) {});
}

void Server::await_watchers(Instant now, const Id& id, std::set<Id> watchers) {
  const auto found = barriers_.find(id);
  if (found == barriers_.end() || found->second.awaits != Barrier::Awaits::kAnnouncement) return;
  // A watcher whose watch has overflowed gets no more changes, but relies on its old entries until
  // it has learned that.
  watchers.insert(overflowing_.begin(), overflowing_.end());
  // A laptop that has gone to sleep stays registered for a while, and would delay every barrier.
  std::erase_if(watchers, [&](const Id& watcher) { return silent_.contains(watcher); });
  if (watchers.empty()) return answer_barrier(now, id);
  for (const Id& watcher : watchers) awaited_.emplace(watcher, id);
  found->second.awaits = Barrier::Awaits::kWatchers;
  found->second.watchers = std::move(watchers);
  barrier_deadlines_.set(id, now + kWatcherTimeout);
}

void Server::handle_acknowledged(Instant now, const Id& watcher) {
  if (awaited_.empty() && overflowing_.empty()) return;
  const auto found = nodes_.find(watcher);
  if (found != nodes_.end() && !found->second.queue) release_watcher(now, watcher);
}

void Server::release_watcher(Instant now, const Id& watcher) {
  overflowing_.erase(watcher);
  silent_.erase(watcher);
  for (;;) {
    const auto next = awaited_.lower_bound({watcher, Id()});
    if (next == awaited_.end() || next->first != watcher) return;
    const Id id = awaited_.extract(next).value().second;
    std::set<Id>& remaining = barriers_.at(id).watchers;
    remaining.erase(watcher);
    if (remaining.empty()) answer_barrier(now, id);
  }
}

void Server::answer_barrier(Instant now, const Id& id) {
  Node& node = nodes_.at(id);
  if (node.is_watching()) {
    queue_of(node).announced = Announced{barriers_.at(id).version};
    due_.insert(id);
    wake_soon(now);
  }
  drop_barrier(id);
}

void Server::drop_barrier(const Id& id) {
  const auto barrier = barriers_.extract(id);
  if (barrier.empty()) return;
  for (const Id& watcher : barrier.mapped().watchers) awaited_.erase({watcher, id});
  barrier_deadlines_.stop(id);
}

// --- Watches

Server::Queue& Server::queue_of(Node& node) {
  if (!node.queue) node.queue = std::make_unique<Queue>();
  return *node.queue;
}

void Server::start_watching(const Id& id, Node& node) {
  Queue& queue = queue_of(node);
  queue.needs_begin = true;
  queue.needs_synced = true;
  for (const auto& [key, is_limited] : node.watched) {
    add_row(watchers_, key, id);
    queue.new_keys.emplace(key, 0);
  }
}

void Server::stop_watching(const Id& id, Node& node) {
  for (const auto& [key, is_limited] : node.watched) watchers_.erase({key, id});
  node.queue.reset();
}

void Server::reset_watches(const Id& id) {
  const auto found = nodes_.find(id);
  if (found == nodes_.end()) return;
  stop_watching(id, found->second);
  found->second.watched.clear();
  found->second.has_reset = false;
}

// The key stays in `watched` until the node removes it. If the node goes offline first, its queue
// is discarded with the Overflow in it, and the key must overflow again when it returns.
void Server::overflow(const Id& id, Node& node, Key key) {
  watchers_.erase({key, id});
  queue_of(node).new_keys.erase(key);
  node.queue->overflows.insert(key);
}

bool Server::handle_watch(const Id& id, ConstBytes body) {
  const auto watch = parse_watch(body);
  if (!watch) return false;
  Node& node = nodes_[id];
  if (watch->is_reset) {
    reset_watches(id);
    node.has_reset = true;
    if (node.is_online) start_watching(id, node);
  }
  node.limit = watch->limit;
  const auto unwatch = [&](Key key) {
    node.watched.erase(key);
    watchers_.erase({key, id});
    if (!node.queue) return;
    node.queue->new_keys.erase(key);
    node.queue->overflows.erase(key);
  };
  std::ranges::for_each(watch->removed, unwatch);
  const std::size_t more = watch->added.size() + watch->limited.size() + watch->looked_up.size();
  if (node.watched.size() + more > kWatchedKeysMax) return false;
  const auto add = [&](const std::vector<Key>& keys, bool is_limited, Parts parts) {
    for (const Key key : keys) {
      node.watched[key] = is_limited;
      if (!node.is_watching()) continue;
      add_row(watchers_, key, id);
      queue_of(node).new_keys[key] |= parts;
    }
  };
  add(watch->added, false, 0);
  add(watch->limited, true, 0);
  add(watch->looked_up, false, kBothParts);
  const bool has_new_sequence = std::exchange(node.sequence, watch->sequence) != watch->sequence;
  if (!node.is_watching()) return true;
  Queue& queue = queue_of(node);
  queue.needs_synced |= has_new_sequence;
  for (const Fetch& fetch : watch->fetched) {
    if (queue.fetches.size() < size_ + kWatchedKeysMax) queue.fetches[fetch.id] |= fetch.parts;
  }
  return true;
}

std::vector<Id> Server::matches(Key key) const {
  if (key != kAll) return ids_with(entries_, key);
  std::vector<Id> out;
  for (const auto& [id, node] : nodes_) {
    if (node.listing) out.push_back(id);
  }
  return out;
}

bool Server::exceeds(Instant now, Key key, std::size_t limit) const {
  if (key == kAll) return std::max(size_, now < expected_.second ? expected_.first : 0) > limit;
  return ids_with(entries_, key, limit + 1).size() > limit;
}

void Server::serve_requests(Instant now, const Id& id, Node& node) {
  Queue& queue = *node.queue;
  Nanoseconds cost = queue.needs_begin ? kSnapshotCost : 0ns;
  const auto enqueue = [&](const Id& wanted, Parts parts, bool is_fetch) {
    if (wanted == id) return;
    Change& queued = queue.changes.try_emplace(wanted, Change{.is_fetch_only = true}).first->second;
    queued.parts |= parts;
    queued.is_fetch_only &= is_fetch;
    cost += work_cost::copied(entry_bytes(wanted, parts));
  };
  while (!queue.fetches.empty()) {
    const auto fetch = queue.fetches.extract(queue.fetches.begin());
    enqueue(fetch.key(), fetch.mapped(), true);
  }
  while (!queue.new_keys.empty()) {
    const auto [key, parts] = *queue.new_keys.begin();
    queue.new_keys.erase(key);
    if (parts != 0) cost += kLookupCost;
    if (node.watched.at(key) && exceeds(now, key, node.limit)) {
      cost += work_cost::entries(node.limit);
      overflow(id, node, key);
      continue;
    }
    for (const Id& match : matches(key)) enqueue(match, parts | default_parts(), false);
  }
  if (cost > 0ns) work_.charge(now, id, WorkClass::kBulk, cost);
}

// --- Output

Item Server::make_item(const Id& id, Change what) const {
  const auto found = nodes_.find(id);
  if (found == nodes_.end() || !found->second.listing) return Removal{id, what.reason};
  const Node& node = found->second;
  // A profile that is no longer than its hash is always sent in full.
  const bool has_profile = (what.parts & kProfile) != 0 || node.profile.size() <= sizeof(Hash);
  return Entry{
      .id = id,
      .is_online = node.is_online,
      .relay_index = node.listing->relay_index,
      .network_info =
          what.is_fetch_only ? std::nullopt : std::optional(to_vector(node.listing->network_info)),
      .certificate = (what.parts & kCertificate) != 0 ? Part(to_vector(node.listing->certificate))
                                                      : Part(node.certificate_hash),
      .profile = has_profile ? Part(to_vector(node.profile)) : Part(node.profile_hash)};
}

bool Server::send_next(Instant now, const Id& watcher, const Send& send) {
  const auto found = nodes_.find(watcher);
  if (found == nodes_.end() || !found->second.queue) return false;
  Node& node = found->second;
  Queue& queue = *node.queue;
  const auto has_requests = [&] { return !queue.new_keys.empty() || !queue.fetches.empty(); };
  if (queue.batch.empty() && !queue.end) {
    serve_requests(now, watcher, node);
    queue.batch.swap(queue.changes);
    if (std::exchange(queue.needs_synced, false)) queue.end = Synced{node.sequence, completeness_};
  }

  Update update;
  if (queue.needs_begin) update.push_back(Begin());
  for (const Key key : queue.overflows) update.push_back(Overflow{key});
  if (queue.announced) update.push_back(*queue.announced);
  auto next = queue.batch.begin();
  for (std::size_t size = update.size() * kEntryOverheadBytes; next != queue.batch.end(); ++next) {
    Item item = make_item(next->first, next->second);
    size += bytes_in(item);
    if (size > kUpdateBytesMax && !update.empty()) break;
    update.push_back(std::move(item));
  }
  if (next == queue.batch.end() && queue.end) update.push_back(*queue.end);
  if (update.empty()) {
    if (!has_requests()) node.queue.reset();
    return false;
  }
  if (!send(encode(update))) return false;
  queue.needs_begin = false;
  queue.overflows.clear();
  queue.announced.reset();
  queue.batch.erase(queue.batch.begin(), next);
  if (queue.batch.empty()) queue.end.reset();
  return true;
}

void Server::wake_soon(Instant now) {
  if (!wake_at_ && !due_.empty()) wake_at_ = std::max(now, quiet_until_);
}

std::set<Id> Server::take_due(Instant now) {
  while (const auto id = deferred_profiles_.take_expired(now))
    apply_profile(now, *id, next_profiles_.at(*id));
  while (const auto id = deferred_announcements_.take_expired(now))
    announce_when_affordable(now, *id);
  while (const auto id = barrier_deadlines_.take_expired(now)) {
    const std::set<Id>& late = barriers_.at(*id).watchers;
    silent_.insert(late.begin(), late.end());
    answer_barrier(now, *id);
  }
  std::set<Id> out;
  if (wake_at_ && *wake_at_ <= now) {
    wake_at_.reset();
    quiet_until_ = now + kCoalesceInterval;
    out.swap(due_);
  }
  return out;
}

std::optional<Instant> Server::next_timeout() const {
  return earlier(earlier(wake_at_, barrier_deadlines_.next()),
                 earlier(deferred_announcements_.next(), deferred_profiles_.next()));
}

}  // namespace ginnel::directory

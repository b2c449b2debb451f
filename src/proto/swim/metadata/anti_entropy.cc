// Anti-entropy: two members compare digests and exchange their newer entries.
#include "proto/swim/metadata/limits.h"
#include "proto/swim/metadata/metadata.h"

namespace ginnel::swim::metadata {
namespace {

constexpr Nanoseconds kCatchUpRetry = 1s;
constexpr Nanoseconds kCatchUpRetryMax = 4s;
// A member that stops offering entries from the future is given up after this time.
constexpr Nanoseconds kFutureEntriesGrace = 15s;
// Much longer than a sync, or than a hub takes to save an entry.
constexpr Nanoseconds kJournalRetention = 2min;
// Several members are asked, because some may be new themselves.
constexpr std::size_t kArchiveSourcesMax = 4;

// Returns true if the sender has a shared entry that this replica still lacks.
bool leaves_gap(const Change& change, MergeResult merge) {
  const bool is_rejected = merge == MergeResult::kFromFuture || merge == MergeResult::kFull ||
                           merge == MergeResult::kDenied || merge == MergeResult::kPossibleReplay;
  return is_rejected && Key::from_wire(change.key)->space != Keyspace::kMember;
}

// Returns the archived tombstones of the values that the sender still holds.
std::vector<const Entry*> missed_deletions(const Store& store, const Entries& message) {
  std::vector<const Entry*> out;
  for (const Change& change : message.changes) {
    const Entry* tombstone = store.find_archived(change.key);
    if (tombstone != nullptr && !change.deleted) out.push_back(tombstone);
  }
  return out;
}

// Nobody can verify what this member wrote under a former name. Signatures are deterministic, so it
// recognizes such an entry, and repeats it with the next version, which overrides no later write.
void sign_again_if_renamed(Instant now, Store& store, std::uint64_t hash,
                           const Authenticator& signer, const std::string& name) {
  const Entry* found = store.find(hash);
  if (found == nullptr || found->version.writer == name ||
      Key::from_wire(found->key)->space == Keyspace::kMember)
    return;
  const Entry entry = *found;
  Change change = to_change(entry);
  if (signer.sign(ClaimType::kMetadataEntry, signed_content(change)) != entry.signature) return;
  change.writer = name;
  ++change.time;
  const ByteVector signature = signer.sign(ClaimType::kMetadataEntry, signed_content(change));
  change.signature = signature;
  change.verified = true;
  if (store.apply(now, change) == MergeResult::kApplied) store.add_to_journal(hash);
}

}  // namespace

void Metadata::handle_timeout(Instant now) {
  while (pulls_.take_expired(now)) {
  }
  if (take_unless_receiving(Timer::kGrace, now)) become_synced();
  if (take_unless_receiving(Timer::kCatchUp, now)) catch_up(now);
  if (!timers_.take_expired(Timer::kSync, now)) return;
  const Nanoseconds interval = kSyncInterval;
  timers_.set(Timer::kSync, now + rng_.between(interval * 3 / 4, interval * 5 / 4));
  response_quota_.clear();
  response_bytes_quota_.clear();
  std::erase_if(responses_, [&](const auto& entry) { return !swim_.is_open(entry.second); });
  remove_stale_entries(now);
  redate_unchecked_writes(now);
  renew_owned(now);
  if (cache_) cache_->save_lazily(now, store_);
  if (swim_.is_receiving_from(source_)) return;
  swim_.send_with_probe([this, now] { return encode_root(now, false); });
}

// Only the hubs of a Star can delay its syncs.
void Metadata::set_source(const Endpoint& from) {
  if (!swim_.star() || is_trusted(from)) source_ = from;
}

// While entries are arriving, the replica is not synced, and another member would only send them
// again.
bool Metadata::take_unless_receiving(Timer timer, Instant now) {
  if (!timers_.take_expired(timer, now)) return false;
  if (!swim_.is_receiving_from(source_)) return true;
  timers_.set(timer, now + kCatchUpRetry);
  return false;
}

void Metadata::remove_stale_entries(Instant now) {
  const std::size_t before = store_.size();
  store_.expire(now);
  if (authenticator() != nullptr) {
    store_.release_quotas(
        [this](std::string_view name) { return authenticator()->is_member(name); });
  }
  if (store_.size() != before) resynced_ = true;
}

ByteVector Metadata::encode_root(Instant now, bool wants_response) const {
  return encode(Root{store_.root(), wants_response, local_name(), reported_time(now)});
}

ByteVector Metadata::encode_in_sync(Instant now) const {
  return encode(InSync{local_name(), reported_time(now), is_synced()});
}

void Metadata::await_sync(Instant now, std::optional<Nanoseconds> grace) {
  if (sync_state_ != SyncState::kStandalone) return;
  sync_state_ = grace == Nanoseconds{} ? SyncState::kSynced : SyncState::kWaiting;
  grace_ = grace;
  delay_writes_until_ = now + kWriteDelayMax;
  extend_grace(now);
}

void Metadata::extend_grace(Instant now) {
  if (!is_synced() && grace_) timers_.set(Timer::kGrace, now + *grace_);
}

void Metadata::become_synced() {
  if (!is_synced()) resynced_ = true;
  sync_state_ = SyncState::kSynced;
  if (cache_ && cache_->entries()) {
    cache_->handle_synced();
    cache_->save(store_);
    resynced_ = true;
  }
  timers_.stop(Timer::kGrace);
}

// Keeps syncing until the clock or the entry from the future is corrected.
void Metadata::become_unsynced(Instant now, std::uint64_t future_time) {
  if (is_synced() || timers_.is_set(Timer::kGrace))
    timers_.set(Timer::kGrace, now + kFutureEntriesGrace);
  sync_state_ = SyncState::kWaiting;
  future_time_ = future_time;
  if (!timers_.is_set(Timer::kCatchUp)) timers_.set(Timer::kCatchUp, now + kCatchUpRetryMax);
}

void Metadata::hand_over(Instant now) {
  if (cache_) cache_->save(store_);
  if (writes_ > 0) catch_up(now);
}

// After a join, sync immediately over a reliable stream. Start with the seed, which already knows
// us, then try others until one responds and the replica is synced.
void Metadata::on_joined(Instant now, const Endpoint& via) {
  extend_grace(now);
  catch_up_backoff_ = {};
  for (const MemberInfo& member : swim_.members()) {
    if (member.endpoint != via || member.name == local_name()) continue;
    timers_.set(Timer::kCatchUp, now + kCatchUpRetry);
    send(now, member.name, encode_root(now, true));
    return;
  }
  catch_up(now);
}

void Metadata::catch_up(Instant now) {
  catch_up_backoff_ = std::clamp(catch_up_backoff_ * 2, kCatchUpRetry, kCatchUpRetryMax);
  timers_.set(Timer::kCatchUp, now + catch_up_backoff_);
  const Member* peer = swim_.pick_live_member();
  if (!peer && (is_synced() || swim_.alive_count() <= 1)) timers_.stop(Timer::kCatchUp);
  if (peer) send(now, peer->name, encode_root(now, true));
}

// Otherwise a deletion would be forgotten once all members that saw it have been replaced.
void Metadata::request_archive(Instant now, const Endpoint& from, std::string_view name) {
  if (!store_.saves_replica() || archive_sources_.size() == kArchiveSourcesMax) return;
  if (!is_trusted(from) || archive_sources_.contains(std::string(name))) return;
  if (send(now, name, encode(Want{{}, local_name()}))) archive_sources_.emplace(name);
}

std::optional<StreamId> Metadata::send(Instant now, std::string_view to,
                                       const ByteVector& message) {
  if (to == local_name()) return std::nullopt;
  const auto stream = swim_.send_reliable(now, to, message);
  return stream ? std::optional(*stream) : std::nullopt;
}

void Metadata::handle(Instant now, const Endpoint&, const Root& message) {
  const bool same = message.hash == store_.root();
  if (!same) ++root_mismatches_;
  if (same && is_synced()) future_time_ = 0;
  if (same && !message.wants_response) {
    // A hub does not send Root to its members, which still need samples of its clock.
    if (swim_.star()) (void)swim_.send_best_effort(message.from, encode_in_sync(now));
    return;
  }
  if (!response_quota_.has_capacity(message.from)) return;
  response_quota_.add(std::string(message.from));
  send(now, message.from,
       same ? encode_in_sync(now)
            : encode(Branches{store_.branches(), local_name(), reported_time(now)}));
}

void Metadata::handle(Instant now, const Endpoint& from, const InSync& message) {
  // Unless it ends an exchange of digests, this means that the sender's replica equals ours.
  if (is_trusted(from) && last_mismatch_ < now - kJournalRetention)
    store_.trim_journal(now, kJournalRetention);
  if (message.synced) {
    future_time_ = 0;
    become_synced();
  }
  if (is_synced()) timers_.stop(Timer::kCatchUp);
}

void Metadata::handle(Instant now, const Endpoint& from, const Branches& message) {
  set_source(from);
  last_mismatch_ = now;
  timers_.stop(Timer::kCatchUp);
  if (!is_synced()) timers_.set(Timer::kCatchUp, now + kCatchUpRetryMax);
  if (authenticator() != nullptr && !authenticator()->allow_scan(now, from)) return;
  Leaves leaves{.branches = {}, .entries = {}, .from = local_name()};
  bool differ = false;
  for (std::size_t b = 0; b < Store::kBranches; ++b) {
    if (message.hashes[b] == store_.branches()[b]) continue;
    differ = leaves.branches[b] = true;
    store_.for_each_in_branch(b, [&](std::uint64_t key, const Entry& entry) {
      leaves.entries.push_back({key, entry.version.time, entry.hash});
    });
  }
  if (authenticator() != nullptr) authenticator()->record_scan(now, from, leaves.entries.size());
  if (differ || !is_synced()) send(now, message.from, encode(leaves));
}

// Entries with equal timestamps but different content are sent both ways, and Store::apply() breaks
// the tie.
void Metadata::handle(Instant now, const Endpoint& from, const Leaves& message) {
  if (authenticator() != nullptr && !authenticator()->allow_scan(now, from)) return;
  std::map<std::uint64_t, const Leaf*> remote;
  for (const Leaf& leaf : message.entries) {
    if (message.branches[Store::branch_of(leaf.key_hash)]) remote[leaf.key_hash] = &leaf;
  }
  std::vector<const Entry*> newer_local;
  std::size_t visited = remote.size();
  for (std::size_t b = 0; b < Store::kBranches; ++b) {
    if (!message.branches[b]) continue;
    store_.for_each_in_branch(b, [&](std::uint64_t key, const Entry& entry) {
      ++visited;
      const auto it = remote.find(key);
      const Leaf* leaf = it == remote.end() ? nullptr : it->second;
      const bool same = leaf != nullptr && leaf->entry_hash == entry.hash;
      if (!same && (leaf == nullptr || leaf->time <= entry.version.time))
        newer_local.push_back(&entry);
      if (leaf != nullptr && (same || leaf->time < entry.version.time)) remote.erase(it);
    });
  }
  if (authenticator() != nullptr) authenticator()->record_scan(now, from, visited);
  Want want{.keys = {}, .from = local_name()};
  for (const auto& [key, leaf] : remote) {
    if (!store_.clock().is_ahead(now, leaf->time)) want.keys.push_back(key);
  }
  // A request that is repeated before the response to the first one has arrived gets no second one.
  const auto response = responses_.find(message.from);
  if (response == responses_.end() || !swim_.is_open(response->second)) {
    if (newer_local.empty()) send(now, message.from, encode_in_sync(now));
    const Batch batch = is_synced() ? Batch::kCompletesSync : Batch::kPartial;
    if (const auto stream = send_entries(now, message.from, newer_local, batch))
      responses_[std::string(message.from)] = *stream;
  }
  if (!want.keys.empty()) send(now, message.from, encode(want));
}

void Metadata::handle(Instant now, const Endpoint& from, const Want& message) {
  if (message.keys.empty() && is_trusted(from))
    return void(send_entries(now, message.from, store_.archived(), Batch::kArchive));
  const bool is_upload = authenticator() != nullptr && is_trusted(from) && !store_.saves_replica();
  if (is_upload) {
    for (const std::uint64_t key : message.keys)
      sign_again_if_renamed(now, store_, key, *authenticator(), local_name());
  }
  std::vector<const Entry*> entries;
  for (const std::uint64_t key : message.keys) {
    if (const Entry* entry = store_.find(key)) entries.push_back(entry);
  }
  send_entries(now, message.from, entries);
  if (!is_upload || !is_synced()) return;
  // A write that the rules now deny would stay on this peer alone. It has just been offered once
  // more, so it comes back if the hub allows it after all.
  for (const std::uint64_t key : message.keys) {
    const Entry* entry = store_.find(key);
    if (entry == nullptr || entry->version.writer != local_name() ||
        authenticator()->allow_local_write(now, *Key::from_wire(entry->key)))
      continue;
    store_.remove(key);
    resynced_ = true;
  }
}

// Sends up to kResponseBytesMax in messages of kMessageBytesMax, and sets `more` if entries remain.
// Messages may be reordered, so only a response that fits in one can be marked `complete`.
// Returns the stream of the last message.
std::optional<StreamId> Metadata::send_entries(Instant now, std::string_view to,
                                               const std::vector<const Entry*>& entries,
                                               Batch batch) {
  const bool completes_sync = batch == Batch::kCompletesSync;
  std::optional<StreamId> stream;
  std::size_t total = 0;
  // Only hubs exchange archives, and they need no signatures from each other.
  const bool sign = authenticator() != nullptr && batch != Batch::kArchive;
  const std::size_t limit = sign ? kSignedEntriesMax : kEntriesMax;
  for (std::size_t index = 0; index < entries.size() && total < kResponseBytesMax;) {
    if (!response_bytes_quota_.within_owner_limit(to)) break;
    Entries message{.more = false, .changes = {}, .from = local_name(), .with_signatures = sign};
    std::size_t bytes = 0;
    for (; index < entries.size() && bytes < kMessageBytesMax && message.changes.size() < limit;
         ++index) {
      message.changes.push_back(to_change(*entries[index]));
      bytes += wire_bytes(message.changes.back());
    }
    total += bytes;
    response_bytes_quota_.add(std::string(to), bytes);
    message.more = index < entries.size() && total >= kResponseBytesMax;
    message.complete = completes_sync && message.changes.size() == entries.size();
    stream = send(now, to, encode(message));
    if (!stream) break;
  }
  return stream;
}

void Metadata::handle(Instant now, const Endpoint& from, const Entries& message) {
  // The members of a Star sync rarely, so a hub passes on whatever is new to it.
  const bool is_source = swim_.star() && swim_.forwards() && is_synced();
  std::size_t applied = 0;
  bool is_complete = message.complete;
  std::uint64_t future_time = 0;
  for (const Change& change : message.changes) {
    const std::uint64_t hash = key_hash(change.key);
    const bool was_announced = pulls_.deadline(hash).has_value();
    pulls_.stop(hash);
    const MergeResult merge = apply_remote(now, from, change);
    if (leaves_gap(change, merge)) {
      is_complete = false;  // ask another member
      if (merge == MergeResult::kFromFuture) future_time = std::max(future_time, change.time);
    }
    if (merge != MergeResult::kApplied) continue;
    ++applied;
    if (is_source || (was_announced && swim_.forwards()))
      gossip_change(now, to_change(*store_.find(change.key)));
  }
  if (is_complete) {
    future_time_ = 0;
    become_synced();
    timers_.stop(Timer::kCatchUp);
  } else if (!is_synced() && applied > 0) {
    extend_grace(now);
    timers_.set(Timer::kCatchUp, now + kCatchUpRetry);
  }
  if (future_time != 0 && is_trusted(from) && !(is_synced() && is_clock_confirmed(now)))
    become_unsynced(now, future_time);
  send_entries(now, message.from, missed_deletions(store_, message));
  // Sync again only if something was applied. Otherwise rejected entries would cause an endless
  // loop.
  if (message.more && applied > 0) {
    send(now, message.from, encode_root(now, false));
  }
}

}  // namespace ginnel::swim::metadata

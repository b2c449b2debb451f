// Local writes, gossiped updates and announcements of large values.
#include "proto/swim/metadata/metadata.h"

#include "proto/swim/metadata/limits.h"

namespace ginnel::swim::metadata {
namespace {

constexpr Nanoseconds kPullTimeout = 10s;  // until a new announcement triggers another fetch
// Gossip sends only a few packets per round, so this many writes also trigger a sync.
constexpr std::uint64_t kWritesPerSync = 128;
constexpr Nanoseconds kWriteSyncDelay = 1s;

}  // namespace

Metadata::Metadata(Swim& swim, Rng rng)
    : swim_(swim), rng_(std::move(rng)), store_(authenticator() != nullptr) {}

const std::string& Metadata::local_name() const { return swim_.config().name; }

void Metadata::start(Instant now) {
  timers_.set(Timer::kSync, now + rng_.between(0s, kSyncInterval));
}

void Metadata::restore(Instant now, const Rows& rows, Persistence persistence) {
  store_.restore(now, rows, persistence);
  if (persistence == Persistence::kJournal)
    store_.for_each([&](const Entry& entry) { unchecked_writes_.insert(key_hash(entry.key)); });
  for (Item& item : list({Keyspace::kMember, local_name(), ""}))
    owned_.emplace(item.key.wire(), std::move(item.value));
}

Rows Metadata::take_unsaved() {
  Rows out = store_.take_unsaved();
  if (cache_) out.merge(cache_->take_unsaved());
  return out;
}

void Metadata::inherit(Instant now, Store entries, const std::string& former_name) {
  store_ = std::move(entries);
  for (const Item& item : list({Keyspace::kMember, former_name, ""})) {
    (void)put(now, {Keyspace::kMember, local_name(), item.key.name}, item.value);
  }
}

bool Metadata::handle(Instant now, const swim::Event& event) {
  if (const auto* joined = std::get_if<JoinDone>(&event)) {
    on_joined(now, joined->via);
    return false;
  }
  const bool is_stalled = !is_synced() && !timers_.is_set(Timer::kCatchUp);
  if (is_stalled && std::holds_alternative<Joined>(event)) timers_.set(Timer::kCatchUp, now);
  const auto* user = std::get_if<UserMessage>(&event);
  if (user == nullptr || user->bytes.empty() || user->bytes[0] != kEnvelope) return false;
  const auto message = parse(user->bytes);
  if (!message) {
    ++malformed_;
    return true;
  }
  std::visit(
      [&](const auto& m) {
        if constexpr (requires { m.from; }) {
          if (!verify_sender(now, user->from, m.from)) return;
          request_archive(now, user->from, m.from);
        }
        if constexpr (requires { m.clock; }) skew_.add(now, m.from, m.clock);
        handle(now, user->from, m);
      },
      *message);
  return true;
}

// Prevents a member from reflecting large responses at a third party.
bool Metadata::verify_sender(Instant now, const Endpoint& from, std::string_view name) const {
  return swim_.verify(now, {.type = ClaimType::kMetadataSync, .member = name, .from = from});
}

std::optional<Changed> Metadata::poll_event() {
  if (events_.empty()) return std::nullopt;
  Changed out = std::move(events_.front());
  events_.pop_front();
  return out;
}

void Metadata::emit_changed(const Change& change) {
  if (cache_) cache_->apply(change);
  if (events_.size() == kEventsMax) {
    resynced_ = true;
    return;
  }
  events_.push_back(
      {*Key::from_wire(change.key), {change.time, std::string(change.writer)}, change.deleted});
}

// ---- local API ----

bool Metadata::is_clock_confirmed(Instant now) const {
  return skew_.is_confirmed(now, store_.clock().wall(now));
}

// In a star, the hubs' clocks are the reference.
bool Metadata::is_skewed(Instant now) const {
  using Blame = SkewDetector::Blame;
  const bool sees_only_hubs = swim_.star() && !swim_.star()->is_hub;
  return store_.clock().is_ahead(now, future_time_) ||
         skew_.is_skewed(now, store_.clock().wall(now),
                         sees_only_hubs ? Blame::kLocal : Blame::kRemote);
}

// Among equals, the member that is ahead must stop too, since its writes would override later ones.
bool Metadata::can_order_writes(Instant now) const {
  if (is_clock_confirmed(now)) return true;
  return !is_skewed(now) && (swim_.star() || !skew_.is_skewed(now, store_.clock().wall(now)));
}

// Other members reject what was written with a fast clock, and would later let it override newer
// values. Once the clock is corrected, these writes are therefore repeated.
void Metadata::redate_unchecked_writes(Instant now) {
  if (unchecked_writes_.size() > kEntriesMax)
    std::erase_if(unchecked_writes_, [&](std::uint64_t hash) { return !store_.find(hash); });
  if (unchecked_writes_.empty() || !is_clock_confirmed(now)) return;
  for (const std::uint64_t hash : std::exchange(unchecked_writes_, {})) {
    const Entry* found = store_.find(hash);
    if (found == nullptr || found->version.writer != local_name() ||
        !store_.clock().is_ahead(now, found->version.time))
      continue;
    const Entry entry = *found;
    store_.remove(hash);
    if (!write(now, *Key::from_wire(entry.key), entry.deleted, entry.value)) resynced_ = true;
  }
}

Result<Version, WriteError> Metadata::put(Instant now, const Key& key, ConstBytes value) {
  if (value.size() > kValueBytesMax) return Fail(WriteError::kTooLarge);
  return write(now, key, false, value);
}

Result<Version, WriteError> Metadata::erase(Instant now, const Key& key) {
  const bool may_exist_elsewhere = !is_synced() && key.space != Keyspace::kMember;
  if (key.is_valid() && !get(key) && !may_exist_elsewhere) return Fail(WriteError::kUnknownKey);
  return write(now, key, true, {});
}

Result<Version, WriteError> Metadata::write(Instant now, const Key& key, bool deleted,
                                            ConstBytes value) {
  if (key.name.size() > kKeyBytesMax) return Fail(WriteError::kTooLarge);
  const bool not_owner = key.space == Keyspace::kMember && key.owner != local_name();
  if (!key.is_valid() || not_owner) return Fail(WriteError::kMalformed);
  if (authenticator() != nullptr && !authenticator()->allow_local_write(now, key))
    return Fail(WriteError::kDenied);
  const std::string wire = key.wire();
  Change change{wire, store_.clock().tick(now), local_name(), deleted, value};
  if (const Entry* entry = store_.find(wire))
    change.time = std::max(change.time, entry->version.time + 1);
  change.transient = swim_.config().is_ephemeral && key.space == Keyspace::kMember;
  ByteVector signature;
  if (authenticator() != nullptr)
    signature = authenticator()->sign(ClaimType::kMetadataEntry, signed_content(change));
  change.signature = signature;
  change.verified = true;
  const MergeResult merge = store_.apply(now, change);
  if (merge == MergeResult::kFull)
    return Fail(store_.is_blocked_by_tombstones(change) ? WriteError::kTombstones
                                                        : WriteError::kFull);
  if (merge != MergeResult::kApplied) return Fail(WriteError::kClockSkew);
  if (key.space != Keyspace::kMember) store_.add_to_journal(key_hash(wire));
  if (!is_clock_confirmed(now)) unchecked_writes_.insert(key_hash(wire));
  if (++writes_ % kWritesPerSync == 0 && !timers_.is_set(Timer::kCatchUp))
    timers_.set(Timer::kCatchUp, now + kWriteSyncDelay);
  if (key.space == Keyspace::kMember) {
    if (deleted)
      owned_.erase(wire);
    else
      owned_.insert_or_assign(wire, to_vector(value));
  }
  emit_changed(change);
  gossip_change(now, change);
  return Version{change.time, local_name()};
}

std::optional<Item> Metadata::get_from(const Store& store, const Key& key) {
  const Entry* entry = store.find(key.wire());
  if (entry == nullptr || entry->deleted) return std::nullopt;
  return Item{key, entry->version, entry->value};
}

std::vector<Item> Metadata::list_from(const Store& store, const Key& prefix) {
  std::vector<Item> out;
  const std::string start = prefix.wire();
  store.for_each([&](const Entry& entry) {
    if (entry.deleted || !entry.key.starts_with(start)) return;
    out.push_back({*Key::from_wire(entry.key), entry.version, entry.value});
  });
  std::ranges::sort(out, {}, &Item::key);
  return out;
}

// ---- remote changes ----

// memberlist does not forward user broadcasts, so each member rebroadcasts new changes. A value too
// large for a packet is announced instead, and fetched from the announcer.
void Metadata::gossip_change(Instant now, const Change& change) {
  const std::uint64_t hash = key_hash(change.key);
  const std::string name = "metadata " + std::to_string(hash);
  const auto inlined = swim_.broadcast(now, name, encode(Update{change}));
  if (!inlined) (void)swim_.broadcast(now, name, encode(Announce{change, local_name()}));
}

// A hub may vouch for an unknown writer, but the entry stays unverified, or each invented name
// would get its own quota.
MergeResult Metadata::verify_writer(Instant now, const Endpoint& from, Change& change) {
  if (authenticator() == nullptr) return MergeResult::kApplied;
  const bool verified = swim_.verify(now, {.type = ClaimType::kMetadataEntry,
                                           .member = change.writer,
                                           .from = from,
                                           .content = signed_content(change),
                                           .signature = change.signature});
  if (!verified) change.signature = {};
  change.verified = !change.signature.empty() && authenticator()->is_member(change.writer);
  // Otherwise members would keep restoring these entries for each other.
  if (change.transient && !change.verified) return MergeResult::kNotOwner;
  const Key key = *Key::from_wire(change.key);
  if (!authenticator()->allow_remote_write(now, key, change.verified ? change.writer : "", from))
    return MergeResult::kDenied;
  if (key.space == Keyspace::kMember) {
    if (change.signature.empty()) return MergeResult::kNotOwner;
    const bool is_allowed =
        authenticator()->allow_own_write(now, change.writer, from, wire_bytes(change));
    return is_allowed ? MergeResult::kApplied : MergeResult::kDenied;
  }
  change.is_exempt = authenticator()->is_trusted(from);
  const bool is_old = !change.deleted && store_.clock().is_older(now, change.time, kRelayAgeMax);
  return is_old && !authenticator()->is_current(now, key, from) ? MergeResult::kPossibleReplay
                                                                : MergeResult::kApplied;
}

// Returns kApplied if the change may be stored. A wrong entry in our own namespace never is. We
// overwrite it only if others may hold it, or forgeries could fill our quota with tombstones.
MergeResult Metadata::admit(Instant now, const Endpoint& from, Change& change) {
  const MergeResult merge = verify_writer(now, from, change);
  const Key key = *Key::from_wire(change.key);
  if (key.space != Keyspace::kMember || key.owner != local_name()) return merge;
  const bool is_authentic = merge == MergeResult::kApplied;
  if (is_authentic && !contradicts_owned(change)) return merge;
  if (is_authentic || authenticator()->is_current(now, key, from)) reassert_owned(now, change);
  return is_authentic ? MergeResult::kStale : merge;
}

MergeResult Metadata::apply_remote(Instant now, const Endpoint& from, Change change) {
  MergeResult merge = store_.validate(now, change);
  if (merge == MergeResult::kExpired && is_trusted(from)) store_.import_archived(change);
  if (merge == MergeResult::kApplied) merge = admit(now, from, change);
  if (merge == MergeResult::kApplied) merge = store_.apply(now, change);
  if (merge == MergeResult::kApplied) {
    emit_changed(change);
  } else {
    ++rejected_[static_cast<std::size_t>(merge)];
  }
  return merge;
}

void Metadata::handle(Instant now, const Endpoint& from, const Update& message) {
  if (apply_remote(now, from, message.change) != MergeResult::kApplied) return;
  if (swim_.forwards()) gossip_change(now, to_change(*store_.find(message.change.key)));
}

void Metadata::handle(Instant now, const Endpoint& from, const Announce& message) {
  const Change& change = message.change;
  const std::uint64_t hash = key_hash(change.key);
  const Entry* entry = store_.find(hash);
  const Version announced{change.time, std::string(change.writer)};
  if (entry != nullptr && entry->version >= announced) return;
  if (store_.clock().is_ahead(now, change.time)) {
    ++rejected_[static_cast<std::size_t>(MergeResult::kFromFuture)];
    return;
  }
  if (pulls_.deadline(hash) || pulls_.size() == kPullsMax) return;
  if (send(now, message.from, encode(Want{{hash}, local_name()}))) {
    pulls_.set(hash, now + kPullTimeout);
    set_source(from);
  }
}

bool Metadata::contradicts_owned(const Change& change) const {
  const auto desired = owned_.find(std::string(change.key));
  if (desired == owned_.end()) return !change.deleted;
  return change.deleted || !equal(change.value, desired->second);
}

// Supersedes an entry from an earlier incarnation or an earlier holder of our name.
void Metadata::reassert_owned(Instant now, const Change& change) {
  const auto desired = owned_.find(std::string(change.key));
  const bool deleted = desired == owned_.end();
  const ByteVector value = deleted ? ByteVector() : desired->second;
  store_.clock().witness(change.time);
  (void)write(now, *Key::from_wire(change.key), deleted, value);
}

void Metadata::renew_owned(Instant now) {
  std::vector<std::pair<Key, ByteVector>> due;
  for (const auto& [wire, value] : owned_) {
    const Entry* entry = store_.find(wire);
    const bool fresh =
        entry != nullptr && !store_.clock().is_older(now, entry->version.time, kRenewInterval);
    if (!fresh) due.emplace_back(*Key::from_wire(wire), value);
  }
  for (const auto& [key, value] : due) (void)put(now, key, value);
}

}  // namespace ginnel::swim::metadata

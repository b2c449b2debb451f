// An eventually consistent, last-writer-wins key-value store. Changes spread by gossip, and
// anti-entropy repairs whatever gossip missed.
//
//   Metadata metadata(swim, rng);
//   metadata.start(now);
//   while (auto event = swim.poll_event()) if (!metadata.handle(now, *event)) deliver(*event);
//   metadata.put(now, {.name = "db/leader"}, bytes_of("web-1"));
//   metadata.get({.name = "db/leader"});
//
// Every kSyncInterval it syncs with the next probe target, over streams after step 1:
//   1. -> Root       about 40 bytes, piggybacked on the ping; done if the hashes match
//   2. <- Branches   256 hashes
//   3. -> Leaves     the hash and time of each entry in the differing branches
//   4. <- Entries that are newer remotely, and Want for those that are newer locally
//   5. -> Entries
//
// `swim` must outlive this object. Not thread-safe.
#pragma once
#include <deque>

#include "base/timers.h"
#include "proto/swim/metadata/limits.h"
#include "proto/swim/metadata/read_cache.h"
#include "proto/swim/metadata/skew_detector.h"
#include "proto/swim/metadata/wire.h"
#include "proto/swim/swim.h"

namespace ginnel::swim::metadata {

inline constexpr Nanoseconds kSyncInterval = 10s;

struct Item {
  Key key;
  Version version;
  ByteVector value;
};

// A local or remote change. Call get() for the value, which may be newer by now.
struct Changed {
  Key key;
  Version version;
  bool deleted = false;
};

// The first sync has completed, or entries changed without a Changed event. Reread the store.
struct Resynced {};

enum class WriteError : std::uint8_t {
  kMalformed,   // invalid key, or owned by another member
  kDenied,      // by the Authenticator
  kTooLarge,    // the key or the value
  kFull,        // kEntriesMax or kBytesMax reached
  kTombstones,  // likewise, and tombstones take up some of the entries
  kUnknownKey,  // nothing to erase
  kClockSkew,   // the key has a version from the future
  kWrongClock,  // the clock disagrees with those of the other members
};

class Metadata {
 public:
  Metadata(Swim& swim, Rng rng);
  Metadata(const Metadata&) = delete;
  Metadata& operator=(const Metadata&) = delete;

  void set_clock(Instant now, Wall wall, Nanoseconds lag = {}) {
    store_.clock().set(now, wall);
    clock_lag_ = lag;
  }
  void start(Instant now);
  // Declares that other members may hold data. The replica is then unsynced until it has everything
  // from a synced member, or until `grace` passes without progress, which is how a cluster starts
  // from nothing. Only the first call has an effect.
  void await_sync(Instant now, std::optional<Nanoseconds> grace);
  bool owns_entries() const { return !owned_.empty(); }
  bool is_synced() const { return sync_state_ != SyncState::kWaiting; }
  // Returns true if clock skew keeps entries from this replica.
  bool is_skewed(Instant now) const;
  // Returns false if an application's write would be misordered because of clock skew.
  bool can_order_writes(Instant now) const;
  // How long an application's write, or a read that finds nothing, should wait for the first sync.
  Nanoseconds write_delay(Instant now) const {
    return is_synced() ? 0ns : std::max(0ns, delay_writes_until_ - now);
  }
  // See Store. Call restore() between set_clock() and start().
  void restore(Instant now, const Rows& rows, Persistence persistence);
  // Call it after restore() or inherit().
  void set_cache(std::optional<ReadCache> cache) { cache_ = std::move(cache); }
  const std::optional<ReadCache>& cache() const { return cache_; }
  Rows take_unsaved();
  // Call before leaving. Passes on the local writes that gossip has not sent yet.
  void hand_over(Instant now);
  // Imports the store that this member had under `former_name`, and rewrites its owned entries.
  void inherit(Instant now, Store entries, const std::string& former_name);
  void remove_transient(std::string_view member) { store_.remove_transient(member); }
  // Returns true if the event was consumed.
  bool handle(Instant now, const swim::Event& event);

  // Both return the new version.
  Result<Version, WriteError> put(Instant now, const Key& key, ConstBytes value);
  Result<Version, WriteError> erase(Instant now, const Key& key);
  // These skip tombstones.
  std::optional<Item> get(const Key& key) const { return get_from(store_, key); }
  std::vector<Item> list(const Key& prefix) const { return list_from(store_, prefix); }  // sorted
  // The same for an application; see readable().
  std::optional<Item> read(const Key& key) const { return get_from(readable(), key); }
  std::vector<Item> read_all(const Key& prefix) const { return list_from(readable(), prefix); }

  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return earlier(timers_.next(), pulls_.next()); }
  std::optional<Changed> poll_event();
  // Returns true once for each Resynced event that is due.
  bool take_resynced() { return std::exchange(resynced_, false); }

  const Store& store() const { return store_; }
  // What applications see: the cache until the first sync, and then the replica.
  const Store& readable() const {
    return cache_ && cache_->entries() ? *cache_->entries() : store_;
  }
  std::uint64_t rejected(MergeResult reason) const {
    return rejected_[static_cast<std::size_t>(reason)];
  }
  std::uint64_t malformed() const { return malformed_; }
  std::uint64_t root_mismatches() const { return root_mismatches_; }

 private:
  // kCatchUp starts or retries a sync over streams.
  enum class Timer { kSync, kCatchUp, kGrace, kCount };
  enum class Batch { kPartial, kCompletesSync, kArchive };
  enum class SyncState { kStandalone, kWaiting, kSynced };

  // metadata.cc
  static std::optional<Item> get_from(const Store& store, const Key& key);
  static std::vector<Item> list_from(const Store& store, const Key& prefix);
  const std::string& local_name() const;
  Authenticator* authenticator() const { return swim_.config().authenticator; }
  bool is_trusted(const Endpoint& from) const {
    return authenticator() == nullptr || authenticator()->is_trusted(from);
  }
  bool verify_sender(Instant now, const Endpoint& from, std::string_view name) const;
  Result<Version, WriteError> write(Instant now, const Key& key, bool deleted, ConstBytes value);
  void emit_changed(const Change& change);
  void gossip_change(Instant now, const Change& change);
  MergeResult apply_remote(Instant now, const Endpoint& from, Change change);
  MergeResult admit(Instant now, const Endpoint& from, Change& change);
  MergeResult verify_writer(Instant now, const Endpoint& from, Change& change);
  bool contradicts_owned(const Change& change) const;
  void reassert_owned(Instant now, const Change& change);
  void renew_owned(Instant now);
  bool is_clock_confirmed(Instant now) const;
  // Members whose clocks are known to be behind must not outvote one whose clock is right.
  Wall reported_time(Instant now) const { return store_.clock().wall(now) + clock_lag_; }
  void redate_unchecked_writes(Instant now);
  void handle(Instant now, const Endpoint& from, const Update& message);
  void handle(Instant now, const Endpoint& from, const Announce& message);

  // anti_entropy.cc
  void on_joined(Instant now, const Endpoint& via);
  void catch_up(Instant now);
  void set_source(const Endpoint& from);
  bool take_unless_receiving(Timer timer, Instant now);
  void request_archive(Instant now, const Endpoint& from, std::string_view name);
  void extend_grace(Instant now);
  void become_synced();
  void become_unsynced(Instant now, std::uint64_t future_time);
  void remove_stale_entries(Instant now);
  ByteVector encode_root(Instant now, bool wants_response) const;
  ByteVector encode_in_sync(Instant now) const;
  std::optional<StreamId> send(Instant now, std::string_view to, const ByteVector& message);
  std::optional<StreamId> send_entries(Instant now, std::string_view to,
                                       const std::vector<const Entry*>& entries,
                                       Batch batch = Batch::kPartial);
  void handle(Instant now, const Endpoint& from, const Root& message);
  void handle(Instant now, const Endpoint& from, const InSync& message);
  void handle(Instant now, const Endpoint& from, const Branches& message);
  void handle(Instant now, const Endpoint& from, const Leaves& message);
  void handle(Instant now, const Endpoint& from, const Want& message);
  void handle(Instant now, const Endpoint& from, const Entries& message);

  Swim& swim_;
  Rng rng_;
  Store store_;
  std::optional<ReadCache> cache_;
  std::map<std::string, ByteVector> owned_;  // desired values of our entries, by wire key
  DeadlineQueue<std::uint64_t> pulls_;       // pending fetches of announced values
  Timers<Timer> timers_;
  SyncState sync_state_ = SyncState::kStandalone;
  std::optional<Nanoseconds> grace_;
  Nanoseconds catch_up_backoff_{};
  bool resynced_ = false;
  Instant delay_writes_until_;
  std::uint64_t writes_ = 0;
  std::optional<Instant> last_mismatch_;  // when Branches last arrived
  Endpoint source_;                       // the member whose entries were last asked for
  std::map<std::string, StreamId, std::less<>> responses_;  // the latest to each member's Leaves
  std::set<std::string> archive_sources_;
  SkewDetector skew_;
  std::uint64_t future_time_ = 0;  // of the latest entry that the last sync rejected, or 0
  Nanoseconds clock_lag_{};
  std::set<std::uint64_t> unchecked_writes_;  // key hashes; written while the clock was unconfirmed
  // Per-member quotas, reset every sync interval.
  PerPeerQuota<std::string> response_quota_{
      {.total = kResponsesMax, .per_owner = kMemberResponsesMax}};
  PerPeerQuota<std::string> response_bytes_quota_{
      {.total = SIZE_MAX, .per_owner = kMemberResponseBytesMax}};
  std::deque<Changed> events_;
  std::array<std::uint64_t, static_cast<std::size_t>(MergeResult::kCount)> rejected_{};
  std::uint64_t malformed_ = 0;
  std::uint64_t root_mismatches_ = 0;
};

}  // namespace ginnel::swim::metadata

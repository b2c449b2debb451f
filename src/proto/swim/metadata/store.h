// Last-writer-wins entry table with a two-level hash tree for anti-entropy.
//
//   Store store;
//   store.apply(now, change);
//   store.find(key);     // may return a tombstone
//   store.root();        // equal roots imply equal contents
//
// Not thread-safe.
#pragma once
#include <array>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "base/per_peer_quota.h"
#include "proto/swim/metadata/key.h"
#include "proto/swim/metadata/limits.h"
#include "proto/swim/metadata/version.h"

namespace ginnel::swim::metadata {

struct Entry {
  std::string key;  // wire encoding
  Version version;
  bool deleted = false;
  ByteVector value;         // empty when deleted
  std::uint64_t hash = 0;   // of the fields above
  ByteVector signature;     // the writer's; empty if unsigned
  std::string quota_owner;  // empty for the shared quota of unverified writers
  bool transient = false;   // see Change
};

// A non-owning view of a write or deletion.
struct Change {
  std::string_view key;  // valid wire encoding
  std::uint64_t time = 0;
  std::string_view writer;
  bool deleted = false;
  ConstBytes value;
  ConstBytes signature{};  // the writer's; empty if unsigned
  bool verified = false;   // the writer is authenticated
  // Set on the member entries of an ephemeral member. Only those who know the member store them.
  bool transient = false;
  bool is_exempt = false;  // from quotas, which a trusted sender has already applied
};

enum class MergeResult : std::uint8_t {
  kApplied,
  kStale,     // not newer than the stored version
  kArchived,  // older than an archived tombstone
  kFromFuture,
  kExpired,   // a tombstone or member entry past its TTL
  kNotOwner,  // a member entry written by another member
  kFull,
  kDenied,          // the writer is not authorized
  kPossibleReplay,  // older than kRelayAgeMax, and from a sender that cannot vouch for it
  kCount,
};

// A saved replica has one row per entry. An empty value deletes its row.
using Rows = std::map<std::string, ByteVector>;
inline constexpr std::string_view kRowPrefix = "metadata/";

// What a member saves. Its journal holds its own writes until a hub has them.
enum class Persistence : std::uint8_t { kReplica, kJournal };

class Store {
 public:
  // The key hash space is split evenly into branches.
  static constexpr std::size_t kBranches = 256;
  static std::size_t branch_of(std::uint64_t hash) { return static_cast<std::size_t>(hash >> 56); }

  // See limits.h for the per-writer quotas.
  explicit Store(bool enforce_quotas = false) : enforce_quotas_(enforce_quotas) {}

  HybridClock& clock() { return clock_; }
  const HybridClock& clock() const { return clock_; }

  const Entry* find(std::string_view wire_key) const;
  const Entry* find(std::uint64_t hash) const;
  // Returns an expired tombstone. These are outside the hash tree and the quotas.
  const Entry* find_archived(std::string_view wire_key) const;
  std::vector<const Entry*> archived() const;
  // Archives an expired tombstone of another replica, unless a later version is known.
  void import_archived(const Change& tombstone);
  MergeResult apply(Instant now, const Change& change);
  // Like apply(), without any check.
  void overwrite(const Change& change) { replace(key_hash(change.key), change, ""); }
  // Runs the checks of apply(), except for capacity. Returns kApplied if they pass.
  MergeResult validate(Instant now, const Change& change) const;
  // After kFull, returns true if the limit on entries was reached and tombstones count toward it.
  bool is_blocked_by_tombstones(const Change& change) const;
  // Moves the own entries of former members to the unverified quota, evicting those that do not
  // fit.
  void release_quotas(const std::function<bool(std::string_view)>& is_member);
  // Archives tombstones and removes member entries older than kEntryTtl.
  void expire(Instant now);
  // Removes the transient entries of `writer`, without leaving tombstones.
  void remove_transient(std::string_view writer);
  // Removes an entry without leaving a tombstone.
  void remove(std::uint64_t hash);

  // Loads the rows of an earlier run into an empty store, and starts to track changes. The clock
  // may be wrong at boot, so it rejects nothing.
  void restore(Instant now, const Rows& rows, Persistence persistence = Persistence::kReplica);
  bool saves_replica() const { return unsaved_ && !journal_; }
  // Keeps an entry in the journal, if there is one, until it is replaced or trimmed.
  void add_to_journal(std::uint64_t hash);
  // Drops the entries that are older than `age` from the journal.
  void trim_journal(Instant now, Nanoseconds age);
  // Returns the rows that have changed since restore() or the last call.
  Rows take_unsaved();

  // Visits entries in key hash order.
  void for_each_in_branch(std::size_t branch,
                          const std::function<void(std::uint64_t, const Entry&)>& visit) const;
  void for_each(const std::function<void(const Entry&)>& visit) const;

  std::uint64_t root() const { return root_; }
  const std::array<std::uint64_t, kBranches>& branches() const { return branches_; }
  std::size_t size() const { return entries_.size(); }
  std::size_t bytes() const {
    return shared_pool_.bytes.total_usage() + member_pool_.bytes.total_usage();
  }

 private:
  // A part of the store's capacity, and its usage by quota owner.
  struct Pool {
    std::size_t store_divisor;
    std::size_t writer_divisor;
    PerPeerQuota<std::string> entries{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
    PerPeerQuota<std::string> bytes{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
  };

  Pool& pool_of(std::string_view wire_key);
  bool wins(const Change& change, const Entry& entry) const;
  bool has_capacity(const Change& change, const Entry* entry) const;
  bool has_quota(const Pool& pool, std::string_view quota_owner, std::size_t entries,
                 std::size_t bytes) const;
  void charge_quota(const Entry& entry);
  void refund_quota(const Entry& entry);
  void replace(std::uint64_t hash, const Change& change, std::string quota_owner);
  void archive(std::uint64_t hash, Entry tombstone);
  void unarchive(std::uint64_t hash);
  void mark_unsaved(std::uint64_t hash);
  void toggle_digest(std::uint64_t hash, const Entry& entry);

  HybridClock clock_;
  std::map<std::uint64_t, Entry> entries_;                           // by the key's hash
  std::set<std::pair<std::uint64_t, std::uint64_t>> expiring_;       // (time, key hash)
  std::map<std::uint64_t, Entry> archive_;                           // disjoint from entries_
  std::set<std::pair<std::uint64_t, std::uint64_t>> archive_order_;  // (time, key hash)
  std::optional<std::set<std::uint64_t>> unsaved_;                   // key hashes; set by restore()
  std::optional<std::set<std::uint64_t>> journal_;                   // if set, only these are saved
  // XOR of the entry hashes, so that insertion and removal are the same operation.
  std::array<std::uint64_t, kBranches> branches_{};
  std::uint64_t root_ = 0;
  bool enforce_quotas_ = false;
  Pool shared_pool_{1, kWriterQuotaDivisor};
  Pool member_pool_{kMemberSpaceDivisor, kOwnerQuotaDivisor};
};

// True for tombstones and member-owned entries.
bool has_ttl(std::string_view wire_key, bool deleted);

}  // namespace ginnel::swim::metadata

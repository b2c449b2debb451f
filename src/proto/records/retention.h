// Keeps the record set proportional to the live nodes. See docs/design/authority.md#history.
//
// A record is *obsolete* once its subject is gone, or its signer has set all of its fields again.
//
//   1. An admin's machine replaces such records with Tombstones (compaction.h). Peers then drop the
//      originals, but hubs and admins keep them.
//   2. It signs a Summary, which lists the records of its chain that still matter.
//   3. Once a hub or admin has held a record for kHistoryRetention, that is *settled*, and the node
//      collects what it makes obsolete. Until then, removing a key undoes what its thief has done.
#pragma once
#include "proto/records/authority.h"

namespace ginnel::records {

inline constexpr std::chrono::seconds kHistoryRetention = std::chrono::hours(24 * 90);
// How long an admin can readmit a node whose lease has expired, or extend an end date, at least.
inline constexpr std::chrono::seconds kAbsenceMax = std::chrono::hours(24 * 365);
// Fewer records are not worth compacting, so a small network keeps its whole audit log.
inline constexpr std::size_t kCompactionBatch = 128;

// Which records some others make unnecessary.
class Horizon {
 public:
  // `trusted` are records that cannot turn out to be a thief's. Borrows `authority`.
  Horizon(const Authority& authority, const std::vector<RecordPtr>& trusted, Wall wall);

  const TombstoneIndex& tombstones() const { return tombstones_; }
  // Whether the record matters only to the audit log and as a link in its signer's chain.
  bool is_obsolete(const Record& record) const;
  // Whether it is obsolete, and its signer's chain can do without it.
  bool is_collectible(const Record& record) const;
  // Whether it is a summary of another branch, through which a removal can find records in use.
  bool anchors_branch(const Record& record) const;
  // The records of `admin` that are not collectible, by version. Omits the expired ephemeral
  // invitations that the last summary has dropped, which a hub can replay, unless a node has
  // access through them.
  std::vector<RecordPtr> retained(const Key& admin) const;

 private:
  // All parts of a key's last summary.
  struct Summarized {
    std::uint64_t through = 0;
    std::set<Hash> listed;
  };

  bool is_dropped(const Record& record) const;
  bool is_over(const Hash& invitation) const;
  bool has_tombstone(const Key& identity) const;

  const Authority& authority_;
  TombstoneIndex tombstones_;
  std::map<Key, Summarized> summarized_;
  std::set<Key> removed_;      // they sign no more summaries, but their removals list what matters
  RecordPtr previous_policy_;  // to which `policy rollback` returns
  Wall wall_;
};

// A node or WireGuard client that has lost access, and has no tombstone yet.
struct Lapse {
  Id id;
  std::string retired_name{};
  bool is_absence = false;  // expired, ended or orphaned, so an admin can bring it back
  Hash key{};               // changes with the reason
  std::uint64_t not_before = 0;
};

// Erases the records that a node no longer needs. It measures every waiting period from when this
// node first held a record, so no date that a thief signs can shorten one.
class Collector {
 public:
  // `authority` must outlive this object.
  explicit Collector(Authority& authority) : authority_(authority) {}
  // Invalid data only delays the collection.
  void load(ConstBytes stored);
  ByteVector write() const;

  // Returns true if the result of write() has changed.
  bool collect(Wall wall, bool has_admin_key = false);
  // What `admin` has signed in `chain`, which includes nothing by a thief, and the settled records
  // of other keys.
  std::vector<RecordPtr> trusted_records(const Key& admin, const std::set<Hash>& chain,
                                         Wall wall) const;
  // The lapses that have lasted kHistoryRetention here, or kAbsenceMax. Requires an admin key.
  std::vector<Lapse> settled_lapses(Wall wall) const;

 private:
  bool note_arrivals(Wall wall, bool has_admin_key);
  std::vector<RecordPtr> settled_records(Wall wall) const;
  bool has_lasted(const Hash& key, std::chrono::seconds duration, Wall wall) const;
  bool has_expired(const RecordSet::Entry& entry, Wall wall) const;

  Authority& authority_;
  // When this node first saw each record and each lapse. A thief can backdate the times in records.
  std::map<Hash, std::uint64_t> held_since_;
};

// `last` and the records that its machine signed before it, except some that are obsolete.
std::set<Hash> chain_of(const RecordSet& set, const Hash& last);

}  // namespace ginnel::records

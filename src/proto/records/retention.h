// Keeps the record set proportional to the live nodes. See docs/design/authority.md#history.
//
//   1. An admin's machine replaces its records about former nodes with Tombstones. Peers then drop
//      the originals, but hubs and admins keep them.
//   2. It signs a Summary, which lists the records of its chain that still matter.
//   3. Once a hub or admin has held both for kHistoryRetention, they are *settled*, and it collects
//      the obsolete records. Until then, removing the key undoes what a thief has compacted.
#pragma once
#include "proto/records/authority.h"

namespace ginnel::records {

inline constexpr std::chrono::seconds kHistoryRetention = std::chrono::hours(24 * 90);
// Fewer records are not worth compacting, so a small network keeps its whole audit log.
inline constexpr std::size_t kCompactionBatch = 128;

// Which records some tombstones and summaries make unnecessary. Borrows its arguments.
class Horizon {
 public:
  Horizon(const Authority& authority, const TombstoneIndex& tombstones,
          const std::vector<RecordPtr>& summaries, Wall wall);

  // Whether the record matters only to the audit log and as a link in its signer's chain.
  bool is_obsolete(const Record& record) const;
  // Whether it is obsolete, and its signer's chain can do without it.
  bool is_collectible(const Record& record) const;
  // The records of `admin` that are not collectible, by version. Omits the expired ephemeral
  // invitations that the last summary in `chain` has dropped, since a hub can replay any of them
  // with a new lease.
  std::vector<RecordPtr> retained(const Key& admin, const std::set<Hash>& chain) const;

 private:
  bool is_over(const Hash& invitation) const;
  bool has_tombstone(const Key& identity) const;

  const Authority& authority_;
  const TombstoneIndex& tombstones_;
  std::map<Key, std::uint64_t> summarized_;  // the highest Summary::through
  Wall wall_;
};

// Erases the records that a node no longer needs.
class Collector {
 public:
  // `authority` must outlive this object.
  explicit Collector(Authority& authority) : authority_(authority) {}
  // Invalid data only delays the collection.
  void load(ConstBytes stored);
  ByteVector write() const;

  // Returns true if the result of write() has changed.
  bool collect(Wall wall, bool has_admin_key = false);
  // Those of `standing` that cannot turn out to be a thief's: settled, or in `own_chain`.
  TombstoneIndex trusted_tombstones(const std::vector<RecordPtr>& standing, Wall wall,
                                    const std::set<Hash>& own_chain) const;
  // Whether this node has seen that verdict on `id` for kHistoryRetention. Requires an admin key.
  bool is_settled(const Id& id, Verdict verdict, Wall wall) const;

 private:
  bool note_arrivals(Wall wall, bool has_admin_key);
  bool is_settled(const Hash& key, Wall wall) const;
  bool has_expired(const RecordSet::Entry& entry, Wall wall) const;

  Authority& authority_;
  // When this node first held each Tombstones and Summary, and each verdict on a former node.
  // A thief can backdate the times in records.
  std::map<Hash, std::uint64_t> held_since_;
};

// `last` and the records that its machine signed before it, except some that are obsolete.
std::set<Hash> chain_of(const RecordSet& set, const Hash& last);

// What the machine that last signed `head` with `admin` should sign next, if anything.
std::vector<Tombstones> plan_tombstones(const Authority& authority, const Key& admin,
                                        const Hash& head, const TombstoneIndex& trusted,
                                        const Collector& collector, Wall wall);
std::vector<Summary> plan_summary(const Authority& authority, const Key& admin, const Hash& head,
                                  const TombstoneIndex& trusted, Wall wall);

}  // namespace ginnel::records

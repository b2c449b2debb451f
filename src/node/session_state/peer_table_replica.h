// A replica of one hub's peer table, maintained by snapshots and sequenced deltas. A snapshot
// replaces the table atomically once complete. Signatures are not checked here; the caller verifies
// what poll_change() returns.
#pragma once
#include <deque>
#include <map>
#include <variant>

#include "crypto/hash.h"
#include "proto/wire/table.h"

namespace ginnel::node {

// Larger snapshots are rejected.
inline constexpr std::size_t kTableEntriesMax = 65'536;
// Maximum cached issuer certificates per hub session.
inline constexpr std::size_t kIssuersMax = 64;

struct EntryUpdated {
  Id id;
  ByteVector chain;
  ByteVector network_info;
  std::uint32_t relay_index = 0;
  bool online = false;
};
struct EntryRemoved {
  Id id;
};
using TableChange = std::variant<EntryUpdated, EntryRemoved>;

class PeerTableReplica {
 public:
  explicit PeerTableReplica(const crypto::NetworkPublic& network);

  // Handles SNAPSHOT_BEGIN, TABLE_ENTRIES, SNAPSHOT_END, DELTA and ISSUER, and ignores other types.
  // On a gap or malformed message, returns false and sets needs_snapshot(), keeping the current
  // entries.
  bool handle(wire::ControlType type, ConstBytes body);
  std::optional<TableChange> poll_change();

  wire::TablePosition position() const { return position_; }
  bool needs_snapshot() const { return needs_snapshot_; }
  // Call after requesting a snapshot from the hub.
  void snapshot_requested() { needs_snapshot_ = false; }
  std::size_t size() const { return leaves_.size(); }
  // Forces a snapshot. Call after discarding the entries received so far.
  void reset_position();

 private:
  struct PendingSnapshot {
    wire::SnapshotBegin header;
    std::map<Id, EntryUpdated> entries;
    std::map<Id, ByteVector> leaves;
  };

  bool begin_snapshot(ConstBytes body);
  bool add_entries(ConstBytes body);
  bool end_snapshot(ConstBytes body);
  bool apply_delta(ConstBytes body);
  bool add_issuer(ConstBytes body);
  // Returns nullopt if the certificate is unknown or malformed.
  std::optional<EntryUpdated> resolve(const wire::TableEntry& entry, ByteVector& leaf) const;
  const ByteVector* find_leaf(ConstBytes hash) const;
  void set_leaf(const Id& id, ByteVector leaf);
  void erase_leaf(const Id& id);
  bool fail();

  crypto::NetworkPublic network_;
  wire::TablePosition position_;
  bool needs_snapshot_ = false;
  std::map<Id, ByteVector> leaves_;       // leaf certificates
  std::map<crypto::Digest, Id> by_hash_;  // index by certificate hash
  std::map<wire::KeyHash, wire::Certificate> issuers_;
  std::optional<PendingSnapshot> pending_;
  std::deque<TableChange> changes_;
};

}  // namespace ginnel::node

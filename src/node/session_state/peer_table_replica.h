// A replica of one hub's peer table, maintained by snapshots and sequenced deltas. A snapshot
// replaces the table atomically once complete. Signatures are not checked here.
//
//   replica.handle(type, body);
//   while (const auto id = replica.poll_change()) apply(*id, replica.find(*id));
//
// For an entry without a certificate, the caller fills in a copy that it has, or calls await().
#pragma once
#include <deque>
#include <map>

#include "base/instant.h"
#include "base/shared_bytes.h"
#include "proto/wire/table.h"

namespace ginnel::node {

// Larger snapshots are rejected.
inline constexpr std::size_t kTableEntriesMax = 65'536;

struct ListedNode {
  wire::ChainHash hash{};
  SharedBytes chain;  // empty while missing; kept even if it is rejected
  SharedBytes network_info;
  std::uint32_t relay_index = 0;
  bool online = false;
};

class PeerTableReplica {
 public:
  // Handles SNAPSHOT_BEGIN, TABLE_ENTRIES, SNAPSHOT_END and DELTA, and ignores other types. On a
  // gap or malformed message, returns false and sets needs_snapshot(), keeping the current entries.
  bool handle(wire::ControlType type, ConstBytes body);
  // Returns a node whose entry was added, changed or removed.
  std::optional<Id> poll_change();
  // Makes poll_change() return `id`, unless the entries are obsolete.
  void repeat(const Id& id);
  ListedNode* find(const Id& id);
  const std::map<Id, ListedNode>& entries() const { return entries_; }

  // Schedules a request for the certificate of a listed node.
  void await(const Id& id, Instant request_at);
  bool is_awaiting(const wire::ChainHash& hash) const { return awaited_.contains(hash); }
  bool is_awaiting() const { return !awaited_.empty(); }
  // Completes the entry that awaits this certificate, if any, which counts as a change.
  void supply(const wire::ChainHash& hash, const SharedBytes& chain);
  // Returns the certificates that are due, and schedules their retry.
  std::optional<wire::CertificateRequest> poll_request(Instant now);
  std::optional<Instant> next_request() const;
  void expedite_requests(Instant now);
  // The time that a hub needs at most to deliver what this replica lacks.
  Nanoseconds request_timeout() const;

  wire::TablePosition position() const { return position_; }
  bool needs_snapshot() const { return needs_snapshot_; }
  // Call after requesting a snapshot from the hub.
  void snapshot_requested() { needs_snapshot_ = false; }
  // Whether the table has entries, and has had all their certificates since its last snapshot.
  bool is_loaded() const { return is_loaded_; }
  // Forces a snapshot. Call after discarding the entries received so far.
  void reset_position();

 private:
  struct PendingSnapshot {
    wire::SnapshotBegin header;
    std::map<Id, ListedNode> entries;
  };
  struct Awaited {
    Id id;
    Instant request_at;
  };

  bool begin_snapshot(ConstBytes body);
  bool add_entries(ConstBytes body);
  bool end_snapshot(ConstBytes body);
  bool apply_delta(ConstBytes body);
  ListedNode resolve(const wire::TableEntry& entry);
  bool fail();

  wire::TablePosition position_;
  bool needs_snapshot_ = false;
  bool is_loaded_ = false;
  std::map<Id, ListedNode> entries_;
  std::map<wire::ChainHash, Awaited> awaited_;  // each belongs to an entry with that hash
  std::optional<Instant> next_request_;         // a lower bound
  std::optional<PendingSnapshot> pending_;
  std::deque<Id> changes_;
};

}  // namespace ginnel::node

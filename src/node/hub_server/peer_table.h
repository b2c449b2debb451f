// A hub's table of registered nodes, and its replication to each of them.
//
//   table.upsert(now, record, network_info, observed, relay_index, position);
//   if (table.publish(now)) {
//     while (auto message = table.next_for(id, now)) send(*message), table.advance(id);
//   }
//
// Changes go into one log that each follower reads at its own pace. A follower more than kLogMax
// changes behind gets a snapshot. Per-follower state is a cursor and the certificates that it has
// requested.
#pragma once
#include <deque>
#include <map>

#include "base/flat_set.h"
#include "base/timers.h"
#include "base/token_bucket.h"
#include "node/common/heartbeat_timing.h"
#include "node/identity/peer_record.h"
#include "proto/wire/table.h"

namespace ginnel::node {

// Changes retained for lagging followers.
inline constexpr std::size_t kLogMax = 4096;
inline constexpr std::size_t kRegisteredNodesMax = 65'536;
// A table up to this size includes its certificates, which saves a round trip. A larger one refers
// to them by hash, and each node requests those that it lacks.
inline constexpr std::size_t kInlineEntriesMax = 16;
// The first change is published immediately; later ones are coalesced for this long.
inline constexpr Nanoseconds kCoalesceInterval = 100ms;
// Each batch costs a packet per node, so large networks wait longer.
inline constexpr Nanoseconds kCoalesceIntervalPerNode = 1500us;
// Limits snapshots per node to prevent amplification, since a short request elicits the whole
// table.
inline constexpr TokenBucket kSnapshotRateLimit{8, 2s};
// Limits updates per node, because each one fans out to all nodes and could saturate the hub's
// uplink. Honest nodes send at most one per second, plus a burst at startup.
inline constexpr TokenBucket kUpdateRateLimit{8, 1s};

struct RegisteredNode {
  crypto::SessionPublic session_key;
  SharedBytes chain;
  wire::ChainHash hash{};
  ByteVector network_info;
  Endpoint endpoint;  // source of its REGISTER
  std::uint32_t relay_index = 0;
  Instant last_seen;
  Nanoseconds heartbeat{};  // the interval that the node last announced
  // Sequence numbers of the changes that first published this entry and its current certificate.
  std::optional<std::uint32_t> added;
  std::optional<std::uint32_t> certified;
  std::vector<wire::LinkReport> links;  // latest link report
  Endpoint hub_endpoint{};              // where it claims to reach this hub
};

struct ControlMessage {
  wire::ControlType type{};
  ByteVector body;
};

class PeerTable {
 public:
  // `heartbeat` is the interval that is expected of newly registered nodes.
  PeerTable(std::uint64_t epoch, Nanoseconds heartbeat) : epoch_(epoch), heartbeat_(heartbeat) {}

  // Logs a change only if it is visible to other nodes. Replication to the node resumes from
  // `replica_position` if possible, or else with a snapshot. Returns false if the table is full.
  bool upsert(Instant now, const PeerRecord& record, ConstBytes network_info,
              const Endpoint& endpoint, std::uint32_t relay_index,
              wire::TablePosition replica_position);
  // Link reports are not replicated.
  void set_links(const Id& id, std::vector<wire::LinkReport> links,
                 const Endpoint& hub_endpoint = {});
  // Removes the node's entry and stops replicating to it.
  void remove(Instant now, const Id& id);
  // Discards the follower's cursor until it registers again.
  void unfollow(const Id& id) { followers_.erase(id); }
  void touch(Instant now, const Id& id);
  void set_heartbeat(const Id& id, Nanoseconds interval);
  // Returns the nodes whose registration has timed out, without removing them.
  std::vector<Id> silent_nodes(Instant now);
  // Returns a lower bound on the next such timeout, or nullopt if the table is empty.
  std::optional<Instant> next_expiry() const { return expiry_queue_.next(); }

  // Appends due changes to the log. Returns true if followers have new data.
  bool publish(Instant now);
  // Returns when to call publish(), or nullopt if nothing is pending.
  std::optional<Instant> publish_due() const;

  // Restarts the follower with a snapshot.
  void restart(const Id& follower);
  // Queues the certificates for next_for(). Unregistered nodes are skipped, since the follower will
  // receive their removal.
  // Returns false if the request is malformed.
  bool handle_certificate_request(const Id& follower, ConstBytes body);
  // Timer for snapshots deferred by the rate limit.
  std::optional<Instant> snapshot_due() const { return waiting_.next(); }
  std::optional<Id> take_snapshot_due(Instant now) { return waiting_.take_expired(now); }
  // Peeks at the follower's next message; call advance() once it is queued. Returns nullopt if the
  // follower is up to date or rate limited.
  std::optional<ControlMessage> next_for(const Id& follower, Instant now);
  void advance(const Id& follower);

  wire::TablePosition position() const { return {epoch_, sequence_}; }
  bool is_inline() const { return entries_.size() <= kInlineEntriesMax; }
  bool has_sent(const Id& follower, const RegisteredNode& entry) const;
  const RegisteredNode* find(const Id& id) const;
  const std::map<Id, RegisteredNode>& entries() const { return entries_; }

 private:
  using Op = wire::Delta::Op;
  struct Change {
    Op op{};
    Id id;
  };
  // Replication cursor.
  struct Follower {
    // The stages follow in this order; a follower stays in kDeltas as long as it keeps up.
    enum class Stage : std::uint8_t { kBegin, kEntries, kEnd, kDeltas };
    Stage stage = Stage::kBegin;
    bool snapshot_allowed = false;  // kBegin: rate limit already charged
    std::uint32_t sequence = 0;     // last delta sent, or the snapshot's sequence
    std::optional<Id> last_sent;
    std::optional<Id> last_pending;     // last entry in the peeked message
    FlatSet<Id> requested;              // certificates; at most as many as the table has entries
    std::size_t requests_peeked = 0;    // answered by the peeked message
    std::size_t certificate_quota = 0;  // until the rate limit is charged again
  };
  using Iterator = std::map<Id, RegisteredNode>::const_iterator;

  void record_change(Instant now, Op op, const Id& id);
  bool acquire_snapshot(Instant now, const Id& id);
  bool is_in_snapshot(const Follower& follower, const RegisteredNode& entry) const;
  Iterator next_entry(const Follower& follower) const;
  Iterator skip_to_snapshot_entry(const Follower& follower, Iterator entry) const;
  std::optional<ControlMessage> next_certificates(Instant now, const Id& id, Follower& follower);
  ControlMessage next_entries(Follower& follower) const;
  ControlMessage next_delta(const Follower& follower) const;
  std::uint32_t begin_snapshot(Follower& follower) const;

  std::uint64_t epoch_;
  Nanoseconds heartbeat_;
  std::uint32_t sequence_ = 0;  // of the newest change
  std::map<Id, RegisteredNode> entries_;
  std::map<Id, Follower> followers_;
  KeyedTokenBucket<Id> snapshot_limiter_{kSnapshotRateLimit};  // outlives registrations
  DeadlineQueue<Id> waiting_;                                  // deferred snapshots
  std::deque<Change> log_;    // the newest kLogMax changes; back() has sequence_
  std::map<Id, Op> pending_;  // coalesced, not yet logged
  std::optional<Instant> pending_since_;
  std::optional<Instant> published_;  // last publish
  DeadlineQueue<Id> expiry_queue_;    // lower bounds
};

}  // namespace ginnel::node

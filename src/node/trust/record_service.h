// Connects the record set to the node's sessions and its disk.
//
// Authenticated sessions run the replicator over their control streams. Two nodes that reject each
// other's certificates have no such stream, so they send the records that could settle the matter
// in PROOF frames.
//
// A record takes effect on this node at once. If this node has signed it, it is sent only once its
// commit has ended, because a signer that forgets a record in a crash would contradict it.
#pragma once
#include "node/core/component.h"
#include "node/core/identity/local_identity.h"
#include "node/core/levels.h"
#include "node/core/persistent_state.h"
#include "proto/records/replicator.h"
#include "proto/records/retention.h"

namespace ginnel::node {

// Whether any node could still apply this PendingPolicy, which need not be readable.
bool is_recent_trial(const records::Record& trial, Wall wall);

// What changed since the last RecordService::take_changes().
struct RecordChanges {
  std::vector<records::RecordPtr> records;  // added, erased, or in effect again
  bool affects_trust = false;               // memberships, names, tags or policy

  bool empty() const { return records.empty() && !affects_trust; }
  // Whether the set of hubs, or their keys or addresses, may have changed.
  bool affects_hubs() const { return affects_trust || has<records::HubInfo>(); }
  template <class... T>
  bool has() const {
    return std::ranges::any_of(
        records, [](const records::RecordPtr& record) { return (record->get_if<T>() || ...); });
  }
};

class RecordService : Component {
 public:
  // Leaves space in a frame for its other fields.
  static constexpr std::size_t kFrameRecordsBytes = kFrameBytesMax - 256;

  RecordService(const NodeContext& context, const LocalIdentity& own, records::Authority& authority)
      : Component(context),
        own_(own),
        authority_(authority),
        replicator_(authority, own.id(), context.work),
        collector_(authority) {}
  void start(Instant now, const PersistentState& stored);

  // --- Adding records
  records::Insertion publish(Instant now, const records::RecordPtr& record);
  // Signs with this node's identity key, in place of its earlier record about `subject`. Returns
  // null if this node may not sign it, or has no quota left.
  records::RecordPtr sign(Instant now, const records::Subject& subject, records::Body body);
  // Adds records that arrived outside the replicator, up to the first forged one. Returns true if
  // any is new.
  bool merge(std::span<const records::RecordPtr> list);
  // Withdraws a lease that could not be stored.
  void retract(const records::Hash& lease);
  // The ticket after which all records are on disk, or nullopt if they are.
  std::optional<std::uint64_t> pending_ticket() const { return pending_ticket_; }
  // Whether the commit of a record that this node has signed has yet to succeed or fail.
  bool is_withheld(const records::RecordPtr& record) const {
    return replicator_.is_withheld(record->hash);
  }
  // Likewise for a node's departure on a hub, whose rejection would acknowledge it.
  bool is_storing_departure(const Id& id) const { return departure_tickets_.contains(id); }
  // Likewise for the location of the key-value store.
  bool is_storing_location() const { return location_ticket_.has_value(); }
  RecordChanges take_changes(Instant now);

  // --- State
  const records::SetDigest& digest() const {
    return authority_.set().digest(records::Audience::kEveryone);
  }
  const records::Collector& collector() const { return collector_; }
  bool is_synced_with_a_hub() const { return count_synced_hubs() > 0; }
  // With two other hubs, or with all if there are fewer.
  bool is_synced_with_two_hubs() const;
  // Like is_synced_with_a_hub(), except that a network's only hub, which may have been restored,
  // relies on a peer.
  bool is_up_to_date() const;
  // Whether a hub has confirmed every administrative record that this node has published.
  bool is_delivered() const { return undelivered_.empty(); }
  records::Level level() const { return authority_.level(); }
  // Whether this node must deny all traffic, because it lacks records or cannot read one. It goes
  // on replicating, since other records can end that.
  bool denies_all() const { return is_incomplete() || is_blocked(); }
  // The reason for denies_all().
  std::optional<Notice> incompleteness() const;
  // Whether a critical record is unreadable, and the operator has not chosen to ignore it.
  bool is_blocked() const { return blocking_record_ != nullptr; }
  // A warning about the unreadable records that do not block this node.
  std::optional<Notice> ignored_records() const;
  // Whether a new or incomplete node should let `hub` update it before it appears online.
  bool should_await(const Id& hub) const {
    return (is_new_ || is_incomplete()) && !replicator_.is_synced(hub) && !config_.hub;
  }
  bool is_incomplete() const { return has_lost_records() || !has_reached_checkpoint_; }
  bool has_lost_records() const { return loss_ != PolicyLoss::kNone; }
  // Whether this node started without records, and has not synced with a hub since.
  bool is_new() const { return is_new_; }

  // --- Sessions
  void handle_session_up(const Session& session, const records::SetDigest& remote);
  void handle_session_down(const Id& peer);
  void handle_message(Instant now, Session& session, ConstBytes body);
  // Heartbeats carry digests, which reveal what was lost to a limit.
  void handle_digest(const Id& peer, const records::SetDigest& remote);
  // Queues messages while the session has buffer space.
  void pump(Instant now, Session& session);

  // The records that make a hub one, in dependency order.
  std::vector<records::RecordPtr> proof_of_hub(const Id& hub) const;
  bool is_admin_node() const { return authority_.admin_key_of(self_.id) != nullptr; }
  void send_proof(Instant now, Session& session);
  void handle_proof(Instant now, Session& session, ConstBytes body);
  // `list` must fit kFrameRecordsBytes. The frame waits while any of its records is withheld.
  void send_frame(Session& session, wire::FrameType type, std::span<const records::RecordPtr> list);

  // --- Driver
  void handle_stored(std::uint64_t ticket);
  void handle_store_failed(std::uint64_t ticket);
  // Call when Settings::ignore_unreadable may have changed.
  void check_unreadable();
  void sync_all() { replicator_.sync_all(); }
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  struct HeldFrame {
    wireguard::PeerHandle peer;
    wire::FrameType type;
    std::vector<records::RecordPtr> list;
  };

  // A recent revocation.
  struct Repeated {
    records::RecordPtr record;
    bool is_from_hub = false;
  };

  void commit(const Id& source);
  void distribute(const records::RecordPtr& record, const Id& source, std::uint64_t ticket);
  void add_repeated(const records::RecordPtr& record, const Id& source);
  bool may_lack(const Id& peer, const Repeated& repeated) const;
  void repeat_revocations(Instant now);
  void release_through(std::uint64_t ticket);
  void log(const records::Record& record);
  std::size_t count_synced_hubs() const;
  void update_completeness();
  bool is_worth_syncing(const Session& session) const;
  std::vector<records::RecordPtr> proof() const;
  void send_proof_frames(Session& session, std::span<const records::RecordPtr> list);

  const LocalIdentity& own_;
  records::Authority& authority_;
  records::Replicator replicator_;
  records::Collector collector_;
  RecordChanges changes_;
  std::optional<std::uint64_t> pending_ticket_;
  std::map<std::uint64_t, records::RecordPtr> withheld_;  // by ticket
  std::multimap<std::uint64_t, HeldFrame> held_frames_;   // by ticket
  std::map<Id, std::uint64_t> confirmation_tickets_;      // what each peer's STORED waits for
  std::map<Id, std::uint64_t> departure_tickets_;
  std::optional<std::uint64_t> location_ticket_;
  std::set<records::Hash> undelivered_;
  std::map<Id, std::pair<records::SetDigest, int>> mismatches_;  // consecutive equal heartbeats
  std::vector<Repeated> repeated_;
  bool has_new_repeated_ = false;  // so that the repetitions start over
  std::optional<Instant> repeat_at_;
  Nanoseconds repeat_delay_{};
  PolicyLoss loss_ = PolicyLoss::kNone;
  records::RecordPtr blocking_record_;  // the newest of them
  bool has_reached_checkpoint_ = true;
  bool is_new_ = false;
  std::size_t proofs_sent_ = 0;
  Instant next_expiry_;
  Instant departures_bucket_;
  bool has_departures_ = false;  // that are not reported as a change of trust yet
};

}  // namespace ginnel::node

// Runs the Master election on a node. Hubs and witnesses exchange Raft messages in ELECTION frames;
// all nodes learn the result from the quorum certificate in MASTER messages.
//
// The Master adds enrolled hubs to the configuration, removes revoked ones, and applies the
// admins' votes. A hub forwards changes to its own vote.
#pragma once
#include "base/token_bucket.h"
#include "node/coordination/master/pending_conf_changes.h"
#include "node/core/component.h"
#include "node/core/identity/local_identity.h"
#include "node/core/persistent_state.h"
#include "proto/raft/raft.h"

namespace ginnel::node {

// This node's view of the Master.
struct MasterInfo {
  Id id;
  raft::Fence fence = 0;
  bool is_present = false;  // false if unreachable and not yet replaced
  raft::Members members;
};

struct MasterOutage {
  std::string cause;  // a metric label
  Error error;
};

Error external_election_error();

class ElectionManager : Component {
 public:
  ElectionManager(const NodeContext& node, const LocalIdentity& own, const TrustStore& trust,
                  Rng rng, std::uint64_t epoch);
  void start(Instant now, const PersistentState& stored);

  // --- Queries and commands

  // Returns nullopt if no Master is known.
  std::optional<MasterInfo> master(Instant now) const;
  // When two hubs without a witness are partitioned, returns the non-voter, which acts as
  // provisional Master. It has no fencing token and the real Master may still be active, so
  // applications must opt in.
  std::optional<Id> provisional(Instant now) const;
  // The provisional Master as of the last MasterChanged.
  std::optional<Id> reported_provisional() const { return reported_.provisional; }
  // Returns true while this hub holds the leader lease.
  bool is_master(Instant now) const {
    if (is_revoked()) return false;
    return raft_ ? raft_->is_master(now) : is_external_master(now);
  }
  // Resolves `@master` as of the last MasterChanged, which counts as use. Errors: kNoQuorum,
  // kSharedSecret.
  Result<Id, Error> current_master() const;
  // Whether a lock or `@master` has needed the Master here since the node started.
  bool is_used() const { return is_used_; }
  void record_use() { is_used_ = true; }
  // Returns the term if this hub is Master.
  std::optional<raft::Term> master_term(Instant now) const;
  // Obtains a fresh range of fencing tokens. Returns false unless Master.
  bool start_new_term(Instant now);
  // Returns true until the first election after `init`.
  bool is_new_network() const { return raft_ && raft_->can_vote() && raft_->term() == 1; }
  // Explains why there is no Master, once that has lasted longer than a normal failover.
  std::optional<MasterOutage> diagnose(Instant now) const;
  // Returns the record that makes `hub` the only voter after permanent quorum loss. Errors:
  // kNotAHub, kUsage (a healthy majority is reachable, or a `slot` is needed), kWouldBlock (retry
  // in a few seconds).
  Result<records::Recovery, Error> plan_recovery(Instant now, const Id& hub,
                                                 std::optional<std::uint8_t> slot);
  bool is_etcd_hub() const { return config_.hub && config_.hub->external_master; }
  bool uses_etcd() const { return external() || is_etcd_hub(); }

  // Checks a request to add or remove a witness, or to promote or demote a hub.
  // Errors: kNoQuorum, kUsage (wrong role or last hub), those of NameResolver::resolve.
  Result<raft::ConfChangeRequest, Error> plan_conf_change(Instant now, const std::string& peer,
                                                          bool participates) const;
  // The request expires after kConfChangeTimeout; see is_conf_change_complete().
  void request_conf_change(Instant now, const raft::ConfChangeRequest& request);
  // Returns true once the change is applied and the voter set has converged.
  bool is_conf_change_complete(Instant now, const raft::ConfChangeRequest& request) const;

  // Reports the result of an external election, valid up to `until`.
  void set_external_leader(Instant now, const raft::ExternalLeader& leader, Instant until);
  // Reports why the external election could not be queried.
  void set_external_error(Instant now, Error error);
  bool may_lead_externally(const Id& id) const;
  // The highest token of the last known Raft Master, or 0.
  raft::Fence last_raft_fence() const;
  // A persistent upper bound on the tokens that this hub has seen in etcd.
  raft::Fence reserved_fence() const { return raft::make_fence(reserved_term_); }
  // Keeps reserved_fence() well above `fence`, which comes from the external election.
  void reserve_fence(raft::Fence fence);

  // --- Node events

  void handle_election(Instant now, Session& session, ConstBytes body);
  void handle_master(Instant now, Session& session, ConstBytes body);
  void handle_conf_change(Instant now, const Id& from, ConstBytes body);
  // Applies new votes and recoveries, and undoes those of a removed admin key.
  void handle_records(Instant now, const std::vector<records::RecordPtr>& changed);
  // `hub` reports that we are revoked. While no hub accepts us we neither have nor are a Master,
  // since the others may have elected a new one.
  void handle_revoked(Instant now, const Session& hub);
  // Demotes a member whose identity is in use on two machines, until the operator promotes it
  // again.
  void handle_duplicate_identity(Instant now, const Id& id);
  void handle_external_leader(Instant now, Session& session, ConstBytes body);
  // Call once the peer is authenticated and its channels are open.
  void handle_session_ready(Instant now, Session& session);
  void handle_stored(std::uint64_t ticket) { record_persist_result(ticket, true); }
  void handle_store_failed(std::uint64_t ticket) { record_persist_result(ticket, false); }
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  struct ReportedState {
    Id id{};
    raft::Fence fence = 0;
    bool is_present = false;
    std::optional<Id> provisional;
    friend bool operator==(const ReportedState&, const ReportedState&) = default;
  };

  struct ExternalState {
    raft::ExternalLeader leader;
    Instant until;  // hubs only
  };

  const ExternalState* external() const;
  bool is_external_leader_alive(Instant now) const;
  bool is_external_master(Instant now) const;
  void skip_reserved_terms(raft::HardState& state) const;
  void update_external(Instant now);
  void announce_external(Session& session);
  bool is_revoked() const;
  bool is_former_member(const Id& id) const;
  bool is_authorized(raft::Generation generation) const;
  void observe(Instant now, const Id& from, const raft::QuorumCertificate& certificate);
  void apply_vote(Instant now, const Id& id);
  void discard_unauthorized(Instant now);
  void start_raft(Instant now, raft::HardState state);
  Nanoseconds election_timeout() const;
  // A Master is present until it times out or deregisters.
  bool is_present(Instant now, const Id& id) const;
  void record_persist_result(std::uint64_t ticket, bool done);
  void pump(Instant now);
  std::optional<raft::Members> next_membership(Instant now);
  std::optional<raft::Members> requested_membership(Instant now);
  void forward_conf_changes(Instant now);
  void send(Instant now, const raft::Raft::Outgoing& message);
  void handle_new_certificate(Instant now);
  ByteVector encode_announcement() const;
  void announce_to_all();
  void announce(Session& session, ConstBytes announcement);
  bool is_outage(Instant now) const;
  bool reports_outage(const Id& hub) const;
  bool is_reachable(Instant now, const Id& id) const;
  void report_if_changed(Instant now);

  Service<NameResolver> names_;
  Service<SessionOpener> opener_;
  Service<ChangeObserver> observer_;
  const LocalIdentity& own_;
  const TrustStore& trust_;
  Rng rng_;
  std::uint64_t epoch_;
  std::map<Id, raft::QuorumCertificate> unauthorized_;  // by sender; its Recovery may be on the way
  std::optional<raft::Raft> raft_;                      // hubs and witnesses only
  raft::LeaderTracker leader_tracker_;
  std::optional<raft::Generation> generation_;  // of the last certificate
  raft::Outage outage_ = raft::Outage::kNone;   // as last announced
  std::map<Id, raft::Outage> hubs_;             // authenticated hubs and their last announcements
  std::map<std::uint64_t, std::uint64_t> pending_persists_;  // store ticket to Raft sequence number
  std::vector<std::pair<std::uint64_t, bool>> persist_results_;  // processed on the next timeout
  KeyedTokenBucket<Id> costly_messages_{{64, 50ms}};
  Instant started_at_;
  PendingConfChanges conf_changes_;
  std::optional<ExternalState> external_;
  std::optional<raft::ExternalLeader> external_announced_;
  std::optional<Error> external_error_;  // of the latest query
  Instant next_external_warning_;
  Instant next_rejection_warning_;
  raft::Term reserved_term_ = 0;  // etcd's tokens are below this term's
  std::optional<Id> revoked_by_;  // the hub that has reported it
  bool is_used_ = false;
  std::optional<Instant> master_lost_at_;
  ReportedState reported_;  // as of the last MasterChanged
  raft::Members reported_members_;
  Instant next_check_at_;
};

}  // namespace ginnel::node

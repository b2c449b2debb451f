// Raft leader election with PreVote, CheckQuorum and leadership transfer. Section numbers refer to
// Ongaro, "Consensus: Bridging Theory and Practice" (2014). There is no log: reconfiguration is
// MongoRaftReconfig (Schultz et al., arXiv 2102.11960, section 3 and Algorithm 1), whose actions
// are named where they are implemented. See docs/design/election.md and tests/model/election.pml.
//
//   follower --timeout--> pre-candidate --quorum--> candidate --quorum--> leader
//      ^                       |                        |                   |
//      +-----------------------+------ higher term -----+-- lease expired --+
//
// No message is released until the state it depends on is persisted. A hub whose disk fails stops
// sending, and the others elect a new leader. Sans-I/O, not thread-safe, and without a wall clock.
#pragma once
#include <ginnel/result.h>

#include <deque>

#include "base/rng.h"
#include "proto/raft/hard_state.h"
#include "proto/raft/leader_tracker.h"
#include "proto/raft/message.h"

namespace ginnel::raft {

class Raft {
 public:
  struct Outgoing {
    Id to;
    ByteVector body;
  };
  struct PersistRequest {
    std::uint64_t number = 0;  // for handle_persisted()
    ByteVector bytes;
  };
  enum class RecoveryError : std::uint8_t { kHasQuorum, kStillProbing, kExhausted, kNeedsSlot };

  Raft(const Id& self, const crypto::NetworkPublic& network, const crypto::IdentitySecret& key,
       Rng rng);

  // `state.is_admitted` must be false unless `state` is the last state that was persisted.
  void start(Instant now, HardState state);
  // Sets the timeout that this hub advertises as leader; ten RTTs is a good value. It is clamped
  // and rounded, so this may be called often.
  void set_election_timeout(Nanoseconds election_timeout);
  // Returns the number of a generation above `newest` for `hub` to start. The hub's slot makes it
  // unique. If `config` does not list the hub, the operator must supply a free `slot`.
  static Result<std::uint32_t, RecoveryError> next_generation(Generation newest,
                                                              const Configuration& config,
                                                              const Id& hub,
                                                              std::optional<std::uint8_t> slot);
  // The same for this hub, unless it can reach a healthy majority.
  Result<std::uint32_t, RecoveryError> plan_recovery(
      Instant now, std::optional<std::uint8_t> slot = std::nullopt) const;
  // Makes this hub the only voter of `generation`, unless it has seen a later one. If an
  // unreachable majority is in fact alive, there are two Masters until they reconnect.
  void recover(Instant now, Generation generation);

  // `from` may be any authenticated node.
  void handle_message(Instant now, const Id& from, const Message& message);
  void handle_certificate(Instant now, const Id& from, const QuorumCertificate& received);
  void handle_persisted(Instant now, std::uint64_t number);
  void handle_persist_failed(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;
  std::optional<PersistRequest> poll_persist();
  std::optional<Outgoing> poll_message();

  // --- queries

  // Returns true if a quorum has confirmed this leader's term and its lease (§6.4.1) is valid.
  bool is_master(Instant now) const;
  // Returns the current Master, possibly this hub, if there is one.
  std::optional<Id> leader(Instant now) const;
  Outage outage(Instant now) const;
  bool can_vote() const { return local_fault() == Outage::kNone; }
  Term term() const { return state_.term; }
  const QuorumCertificate& certificate() const { return state_.certificate; }
  const Configuration& config() const { return certificate().config; }
  bool is_committed() const { return committed_version_ == config().version && term() > 0; }
  // Leader only. Returns true if `member` can vote and acknowledged a recent heartbeat.
  bool is_recently_active(Instant now, const Id& member) const;

  // --- Master only

  // Returns false if a change is in progress, the change is unsafe (is_safe_conf_change), or the
  // new voters have no active quorum. A leader that would lose its vote transfers leadership
  // instead.
  bool propose_conf_change(Instant now, Members next);
  // Campaigns again to obtain a fresh range of fencing tokens. Returns false unless Master.
  bool start_new_term(Instant now);
  // Returns false if `to` is not eligible.
  bool transfer_leadership(Instant now, const Id& to);

 private:
  enum class RaftRole : std::uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };
  // A member's latest message.
  struct Contact {
    Instant received_at;
    ConfigId config;
    bool can_vote = false;
  };
  // A member's acknowledgments to this leader.
  struct Progress {
    Instant lease_end{};
    std::uint64_t version = 0;
    std::uint64_t nonce = 0;              // with which it requests admission
    std::uint64_t admission_version = 0;  // must commit first
  };

  void handle(Instant now, const Id& from, const Message& header, const RequestVote& request);
  void handle(Instant now, const Id& from, const Message& header, const VoteResponse& response);
  void handle(Instant now, const Id& from, const Message& header, const Heartbeat& heartbeat);
  void handle(Instant now, const Id& from, const Message& header, const HeartbeatAck& ack);
  void handle(Instant now, const Id& from, const Message& header, const TimeoutNow&);
  void install(Instant now, QuorumCertificate next);
  void persist();
  bool is_persisted() const { return persisted_seq_ == requested_seq_; }
  void send(const Id& to, Message::Payload payload);

  Outage local_fault() const;
  bool promotable() const;
  bool is_sole_voter() const {
    return config().has_quorum([&](const Id& id) { return id == self_; });
  }
  Nanoseconds follower_timeout() const;
  Nanoseconds probe_window() const;
  bool is_probing(Instant now) const { return now < probing_since_ + probe_window(); }
  bool responds(Instant now, const Id& member) const;

  Instant next_tick() const;
  void become_follower(Instant now);
  void update_term(Instant now, Term next);
  void reset_election_timer(Instant now);
  void campaign(Instant now, Campaign kind);
  void tally_votes(Instant now);
  void become_leader(Instant now);
  void issue(Instant now, QuorumCertificate next);
  void tick_leader(Instant now);
  void broadcast_heartbeat(Instant now);
  void maybe_commit(Instant now);

  const Id self_;
  const crypto::NetworkPublic network_;
  const crypto::IdentitySecret key_;
  Rng rng_;
  Nanoseconds desired_timeout_ = 500ms;  // to advertise as leader

  HardState state_;  // durable once is_persisted()
  std::uint64_t requested_seq_ = 0;
  std::uint64_t persisted_seq_ = 0;
  bool persist_pending_ = false;
  std::optional<Instant> persist_retry_at_;             // set while the disk fails
  std::deque<std::pair<std::uint64_t, Outgoing>> out_;  // with the write that each must wait for

  LeaderTracker tracker_;
  Generation newest_generation_;  // of any verified certificate
  bool is_contradicted_ = false;  // another hub claims to have succeeded this sole voter
  std::uint64_t nonce_ = 0;       // identifies the current request for admission
  std::map<Id, Contact> contacts_;
  Instant probing_since_;  // when the last leader timed out, or the configuration changed
  Term witness_term_ = 0;  // the highest that a witness reported since the last timeout

  RaftRole role_ = RaftRole::kFollower;
  Instant promised_until_;  // no votes are granted before this time
  Instant election_deadline_;
  QuorumCertificate candidacy_;          // collects votes and pre-votes
  std::uint64_t committed_version_ = 0;  // by the current leader; 0 if none
  Instant tick_at_;                      // a leader's next heartbeat, or a check for stalls
  std::map<Id, Progress> progress_;
};

}  // namespace ginnel::raft

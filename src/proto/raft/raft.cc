#include "proto/raft/raft.h"

#include "base/timers.h"
#include "crypto/sign.h"
#include "proto/records/codec.h"

namespace ginnel::raft {
namespace {

// Messages waiting for persistence. The oldest are dropped; peers retry.
constexpr std::size_t kPendingMessagesMax = 64;
// Lets a restarting sole voter learn whether another hub ran recover() in its absence.
constexpr Nanoseconds kSoleVoterStartupDelay = 1500ms;
// Members persist each new election timeout, so it changes only in steps.
constexpr Nanoseconds kTimeoutStep = 50ms;
// How far a witness can raise our term per election timeout.
constexpr Term kWitnessTermStep = 4;

}  // namespace

Raft::Raft(const Id& self, const crypto::NetworkPublic& network, const crypto::IdentitySecret& key,
           Rng rng)
    : self_(self), network_(network), key_(key.clone()), rng_(std::move(rng)) {}

void Raft::start(Instant now, HardState state) {
  state_ = std::move(state);
  tracker_.accept(certificate());
  newest_generation_ = certificate().generation;
  is_contradicted_ = false;
  nonce_ = rng_.u64() | 1;
  // Honor any lease granted before the restart.
  probing_since_ = promised_until_ = now + state_.election_timeout;
  become_follower(now);
  if (is_sole_voter())
    election_deadline_ = now + (config().members.size() > 1 ? kSoleVoterStartupDelay : 0s);
}

void Raft::set_election_timeout(Nanoseconds election_timeout) {
  const Nanoseconds rounded = (election_timeout + kTimeoutStep - 1ns) / kTimeoutStep * kTimeoutStep;
  desired_timeout_ = std::clamp(rounded, kElectionTimeoutMin, kElectionTimeoutMax);
}

Result<std::uint32_t, Raft::RecoveryError> Raft::next_generation(Generation newest,
                                                                 const Configuration& config,
                                                                 const Id& hub,
                                                                 std::optional<std::uint8_t> slot) {
  if (const Member* member = config.find(hub)) {
    slot = member->slot;
  } else {
    // In a full configuration, the hub can take the place of the last member.
    const auto others =
        std::span(config.members).first(std::min(config.members.size(), kMembersMax - 1));
    if (!slot || *slot >= kMembersMax || std::ranges::count(others, *slot, &Member::slot) > 0)
      return Fail(RecoveryError::kNeedsSlot);
  }
  const Generation next{
      static_cast<std::uint32_t>((newest.number / kMembersMax + 1) * kMembersMax + *slot), 0};
  if (next.last_term() > kTermMax) return Fail(RecoveryError::kExhausted);
  return next.number;
}

Result<std::uint32_t, Raft::RecoveryError> Raft::plan_recovery(
    Instant now, std::optional<std::uint8_t> slot) const {
  if (leader(now)) return Fail(RecoveryError::kHasQuorum);
  if (is_probing(now)) return Fail(RecoveryError::kStillProbing);
  if (outage(now) == Outage::kElecting) return Fail(RecoveryError::kHasQuorum);
  return next_generation(newest_generation_, config(), self_, slot);
}

void Raft::recover(Instant now, Generation generation) {
  if (generation <= newest_generation_ || generation.last_term() > kTermMax) return;
  Members members = config().members;
  if (!config().find(self_)) {
    const auto slot = static_cast<std::uint8_t>(generation.number % kMembersMax);
    std::erase_if(members, [&](const Member& member) { return member.slot == slot; });
    members.push_back({.id = self_, .key = crypto::derive_public_key(key_), .slot = slot});
  }
  start(now,
        HardState::bootstrap(QuorumCertificate::bootstrap(network_, key_, generation, members)));
  campaign(now, Campaign::kElection);
}

// --- configurations

// SendConfig: a newer configuration may come from any node, because it carries its own proof.
void Raft::handle_certificate(Instant now, const Id& from, const QuorumCertificate& received) {
  if (!tracker_.is_newer(received) || !received.verify(network_)) return;
  newest_generation_ = std::max(newest_generation_, received.generation);
  // Anyone can generate a hub Id, so only a hub may introduce an unknown leader.
  const bool is_known = from.is_hub() || received.master == self_ || config().find(received.master);
  const auto is_reachable = [&](const Id& id) {
    return state_.is_admitted && (is_probing(now) || responds(now, id));
  };
  if (!is_known || !tracker_.observe(received, from, is_reachable)) {
    is_contradicted_ |= is_known && is_sole_voter();
    if (!can_vote() && role_ != RaftRole::kFollower) become_follower(now);
    return;
  }
  // A signature of ours that we do not remember shows that the disk was rolled back.
  const bool is_forgotten =
      received.master == self_ || (received.term > term() && received.votes.contains(self_));
  if (is_forgotten || received.generation != certificate().generation) {
    state_.is_admitted = is_contradicted_ = false;
    nonce_ = rng_.u64() | 1;
  }
  const bool has_same_leader =
      received.term == certificate().term && received.generation == certificate().generation;
  if (!has_same_leader || role_ != RaftRole::kFollower) become_follower(now);
  update_term(now, received.term);
  install(now, received);
}

void Raft::install(Instant now, QuorumCertificate next) {
  state_.certificate = std::move(next);
  tracker_.accept(certificate());
  std::erase_if(contacts_, [&](const auto& entry) { return !config().find(entry.first); });
  std::erase_if(progress_, [&](const auto& entry) { return !config().find(entry.first); });
  probing_since_ = std::max(probing_since_, now);
  persist();
}

// --- messages

void Raft::handle_message(Instant now, const Id& from, const Message& message) {
  if (from == self_) return;
  if (message.certificate) handle_certificate(now, from, *message.certificate);
  const bool is_member = config().find(from);
  if (is_member) contacts_[from] = {now, message.config, message.nonce == 0};
  if (is_member && message.config.generation == certificate().generation) {
    std::visit([&](const auto& payload) { handle(now, from, message, payload); }, message.payload);
  } else if ((is_member || from.is_hub()) &&
             !std::holds_alternative<VoteResponse>(message.payload)) {
    send(from, VoteResponse{});  // lets whichever side is stale catch up
  }
}

// §3.4, and §9.6 for PreVote. CanVoteFor requires a configuration at least as new as ours. A newer
// one was attached and installed first, unless it lacks proof.
void Raft::handle(Instant now, const Id& from, const Message& header, const RequestVote& request) {
  // §4.2.3: a member that has a leader neither updates its term nor grants its vote.
  const bool has_leader = role_ == RaftRole::kLeader || now < promised_until_;
  if (request.campaign == Campaign::kProbe || header.config != certificate().id() ||
      !config().find(from)->promotable() || !can_vote() || header.term < term() ||
      (has_leader && request.campaign != Campaign::kTransfer)) {
    return send(from, VoteResponse{});
  }
  if (request.campaign == Campaign::kPreVote) return send(from, VoteResponse{header.term + 1});
  update_term(now, header.term);
  if (!state_.vote.is_nil() && state_.vote != from) return send(from, VoteResponse{});
  state_.vote = from;
  persist();
  become_follower(now);
  const ByteVector ballot = certificate().for_election(term(), from).ballot(network_);
  send(from, VoteResponse{term(), crypto::sign(key_, ballot)});
}

void Raft::handle(Instant now, const Id& from, const Message& header,
                  const VoteResponse& response) {
  // Deviation: a witness's term is adopted gradually and only without a leader (handle_timeout), so
  // that a witness can neither depose a leader nor use up the terms with one message. Hubs are
  // therefore slow to catch up, so a witness advances only through votes and certificates.
  if (!self_.is_hub()) return;
  if (!from.is_hub()) witness_term_ = std::max(witness_term_, header.term);
  if (from.is_hub()) update_term(now, header.term);
  const Member* voter = candidacy_.electorate.find(from);
  if (!voter || response.granted_term != candidacy_.term) return;
  if (role_ == RaftRole::kPreCandidate ||
      (role_ == RaftRole::kCandidate &&
       crypto::verify(voter->key, candidacy_.ballot(network_), response.vote))) {
    candidacy_.votes[from] = response.vote;
    tally_votes(now);
  }
}

void Raft::handle(Instant now, const Id& from, const Message& header, const Heartbeat& heartbeat) {
  // The denial carries our term and configuration to a stale leader.
  if (header.term != term() || certificate().term != term() || certificate().master != from)
    return send(from, VoteResponse{});
  const Nanoseconds timeout = std::clamp<Nanoseconds>(heartbeat.election_timeout * 1ms,
                                                      kElectionTimeoutMin, kElectionTimeoutMax);
  if (now + timeout >= promised_until_) {  // never shorten a promise
    probing_since_ = promised_until_ = now + timeout;
    if (std::exchange(state_.election_timeout, timeout) != timeout) persist();
  }
  if (!state_.is_admitted && heartbeat.admitted_nonce == nonce_ &&
      header.config == certificate().id()) {
    state_.is_admitted = true;
    persist();
  }
  role_ = RaftRole::kFollower;
  committed_version_ = std::max(committed_version_, heartbeat.committed_version);
  reset_election_timer(now);
  send(from, HeartbeatAck{heartbeat.lease_end});
}

// §3.10.
void Raft::handle(Instant now, const Id& from, const Message& header, const TimeoutNow&) {
  const bool is_from_leader = from == certificate().master && certificate().term == term();
  if (is_from_leader && header.term == term() && promotable()) campaign(now, Campaign::kTransfer);
}

// --- persistence (§3.8)

void Raft::persist() {
  if (!std::exchange(persist_pending_, true)) ++requested_seq_;
}

std::optional<Raft::PersistRequest> Raft::poll_persist() {
  if (!std::exchange(persist_pending_, false)) return std::nullopt;
  return PersistRequest{requested_seq_, state_.write()};
}

void Raft::handle_persisted(Instant now, std::uint64_t number) {
  persisted_seq_ = std::max(persisted_seq_, number);
  if (!is_persisted()) return;
  persist_retry_at_.reset();
  // The requests for votes leave only now, so a slow disk must not use up the time for responses.
  if (role_ == RaftRole::kCandidate) reset_election_timer(now);
  if (role_ == RaftRole::kLeader) maybe_commit(now);
}

void Raft::handle_persist_failed(Instant now) {
  out_.clear();
  become_follower(now);
  persist_retry_at_ = now + state_.election_timeout;
}

void Raft::send(const Id& to, Message::Payload payload) {
  if (out_.size() >= kPendingMessagesMax) out_.pop_front();
  Message message{term(), certificate().id(), can_vote() ? 0 : nonce_, std::move(payload)};
  const ConfigId known = contacts_.contains(to) ? contacts_.at(to).config : ConfigId{};
  if (known < message.config) message.certificate = certificate();
  out_.emplace_back(requested_seq_, Outgoing{to, records::encode(message)});
}

std::optional<Raft::Outgoing> Raft::poll_message() {
  if (out_.empty() || out_.front().first > persisted_seq_) return std::nullopt;
  Outgoing next = std::move(out_.front().second);
  out_.pop_front();
  return next;
}

// --- elections

void Raft::handle_timeout(Instant now) {
  if (persist_retry_at_ && *persist_retry_at_ <= now) {
    persist_retry_at_ = now + state_.election_timeout;
    persist();
  }
  if (now < next_tick()) return;
  // While this process was stalled, it could neither hear the others nor ask them.
  election_deadline_ = election_deadline_ + (now - next_tick());
  if (role_ == RaftRole::kLeader) return tick_leader(now);
  tick_at_ = now + follower_timeout() / 2;
  if (now < election_deadline_) return;
  if (!is_persisted()) return reset_election_timer(now);
  update_term(now, std::min(std::exchange(witness_term_, 0), term() + kWitnessTermStep));
  campaign(now, promotable() ? Campaign::kPreVote : Campaign::kProbe);
}

std::optional<Instant> Raft::next_timeout() const {
  const bool is_leader = role_ == RaftRole::kLeader;
  const bool is_idle =
      is_leader ? config().members.size() == 1 : !self_.is_hub() && !config().find(self_);
  if (is_idle) return persist_retry_at_;
  return earlier(persist_retry_at_, next_tick());
}

Instant Raft::next_tick() const {
  return role_ == RaftRole::kLeader ? tick_at_ : std::min(tick_at_, election_deadline_);
}

void Raft::become_follower(Instant now) {
  role_ = RaftRole::kFollower;
  committed_version_ = 0;
  reset_election_timer(now);
}

// UpdateTerms (§3.3).
void Raft::update_term(Instant now, Term next) {
  if (next <= term()) return;
  state_.term = next;
  state_.vote = Id();
  persist();
  become_follower(now);
}

// Uses our own timeout if longer, since our links may be slower than the leader's.
Nanoseconds Raft::follower_timeout() const {
  return std::max(state_.election_timeout, desired_timeout_);
}

// Randomized to avoid split votes (§3.4).
void Raft::reset_election_timer(Instant now) {
  const Nanoseconds timeout = follower_timeout();
  tick_at_ = now + timeout / 2;
  election_deadline_ = now + timeout + rng_.between(0ns, timeout);
}

void Raft::campaign(Instant now, Campaign kind) {
  become_follower(now);
  candidacy_ = certificate().for_election(term() + 1, self_);
  candidacy_.votes[self_] = {};  // signed once elected
  if (kind == Campaign::kPreVote) role_ = RaftRole::kPreCandidate;
  if (kind >= Campaign::kElection) {
    update_term(now, candidacy_.term);
    state_.vote = self_;
    role_ = RaftRole::kCandidate;
  }
  // Includes non-voters, whose configuration may be newer than ours.
  for (const Member& member : config().members) {
    if (member.id != self_) send(member.id, RequestVote{kind});
  }
  tally_votes(now);
}

void Raft::tally_votes(Instant now) {
  const auto has_voted = [&](const Id& id) { return candidacy_.votes.contains(id); };
  if (!promotable() || !config().has_quorum(has_voted)) return;
  if (role_ == RaftRole::kPreCandidate) {
    campaign(now, Campaign::kElection);
  } else {
    become_leader(now);
  }
}

// --- health

Outage Raft::local_fault() const {
  if (!state_.is_admitted) return Outage::kLostState;
  if (is_contradicted_ || newest_generation_ > certificate().generation) return Outage::kSuperseded;
  return term() == certificate().generation.last_term() ? Outage::kTermsExhausted : Outage::kNone;
}

bool Raft::promotable() const {
  return can_vote() && config().find(self_) && config().find(self_)->promotable();
}

// Without a leader, every member contacts all others at least twice in this time.
Nanoseconds Raft::probe_window() const { return 4 * follower_timeout(); }

bool Raft::responds(Instant now, const Id& member) const {
  return member == self_ ||
         (contacts_.contains(member) && now < contacts_.at(member).received_at + probe_window());
}

std::optional<Id> Raft::leader(Instant now) const {
  const bool follows =
      role_ == RaftRole::kFollower && committed_version_ > 0 && now < promised_until_;
  return follows || is_master(now) ? std::optional(certificate().master) : std::nullopt;
}

Outage Raft::outage(Instant now) const {
  const auto is_up = [&](const Id& id) { return responds(now, id); };
  const auto is_healthy = [&](const Id& id) {
    return id == self_ ? can_vote() && !persist_retry_at_ : is_up(id) && contacts_.at(id).can_vote;
  };
  if (leader(now)) return Outage::kNone;
  if (config().has_quorum(is_healthy)) return Outage::kElecting;
  if (persist_retry_at_) return Outage::kDiskFailure;
  if (!can_vote()) return local_fault();
  return config().has_quorum(is_up) ? Outage::kVotersLostState : Outage::kNoQuorum;
}

}  // namespace ginnel::raft

// The leader role: heartbeats, leases, reconfiguration and admission.
#include "crypto/sign.h"
#include "proto/raft/raft.h"
#include "proto/raft/voters.h"

namespace ginnel::raft {

constexpr int kHeartbeatsPerTimeout = 4;

// BecomeLeader: reissues the configuration in the new term.
void Raft::become_leader(Instant now) {
  role_ = RaftRole::kLeader;
  progress_.clear();
  election_deadline_ = now + desired_timeout_;  // for the first commit
  candidacy_.votes[self_] = crypto::sign(key_, candidacy_.ballot(network_));
  issue(now, candidacy_);
}

void Raft::issue(Instant now, QuorumCertificate next) {
  next.sign(key_);
  install(now, std::move(next));
  broadcast_heartbeat(now);
}

void Raft::tick_leader(Instant now) {
  // CheckQuorum (§6.2). Without its lease a leader is not Master, so it can safely wait for late
  // acknowledgments, which saves an election.
  if (is_master(now) || is_sole_voter()) election_deadline_ = now + desired_timeout_;
  // Heartbeats that still wait for this node's disk cannot have been acknowledged.
  if (!is_persisted()) election_deadline_ = now + desired_timeout_;
  if (now >= election_deadline_) return become_follower(now);
  const bool must_admit = std::ranges::any_of(progress_, [&](const auto& entry) {
    return entry.second.admission_version > config().version;
  });
  if (!must_admit || !propose_conf_change(now, config().members)) broadcast_heartbeat(now);
}

void Raft::broadcast_heartbeat(Instant now) {
  for (const Member& member : config().members) {
    if (member.id == self_) continue;
    const Progress& progress = progress_[member.id];
    // The lease is shorter than the followers' promise, to allow for clock drift (§6.4.1).
    send(member.id,
         Heartbeat{now + desired_timeout_ * 7 / 8,
                   static_cast<std::uint16_t>(desired_timeout_ / 1ms), committed_version_,
                   committed_version_ >= progress.admission_version ? progress.nonce : 0});
  }
  probing_since_ = tick_at_ = now + desired_timeout_ / kHeartbeatsPerTimeout;
}

// §3.8: a member that has lost its state must rejoin through a reconfiguration. It is admitted once
// a quorum of the others commits a configuration issued after the loss, because no election that
// includes a forgotten vote can succeed after that.
void Raft::handle(Instant now, const Id& from, const Message& header, const HeartbeatAck& ack) {
  if (role_ != RaftRole::kLeader || header.term != term()) return;
  Progress& progress = progress_[from];
  if (header.nonce == 0) {
    progress.lease_end =
        std::max(progress.lease_end, std::min(ack.lease_end, now + desired_timeout_));
    progress.version = std::max(progress.version, header.config.version);
    maybe_commit(now);
  } else if (header.nonce != progress.nonce) {
    progress = {.nonce = header.nonce, .admission_version = config().version + 1};
  }
}

// Config Quorum Check (Q1) and Term Quorum Check (Q2): progress_ counts only the current term.
void Raft::maybe_commit(Instant now) {
  const auto has_config = [&](const Id& id) {
    return id == self_ || progress_[id].version == config().version;
  };
  if (is_committed() || !is_persisted() || !config().has_quorum(has_config)) return;
  committed_version_ = config().version;
  broadcast_heartbeat(now);
}

bool Raft::is_master(Instant now) const {
  return role_ == RaftRole::kLeader && committed_version_ > 0 &&
         config().has_quorum([&](const Id& id) { return is_recently_active(now, id); });
}

bool Raft::is_recently_active(Instant now, const Id& member) const {
  return member == self_ || (progress_.contains(member) && now < progress_.at(member).lease_end);
}

// Reconfig.
bool Raft::propose_conf_change(Instant now, Members next) {
  QuorumCertificate changed = certificate();
  changed.config = {config().version + 1, std::move(next)};
  const Members& members = changed.config.members;
  if (!is_master(now) || !is_committed() || members.size() > kMembersMax ||
      count_voters(members) > kVotesMax || !is_safe_conf_change(config().members, members) ||
      !changed.config.has_quorum([&](const Id& id) { return is_recently_active(now, id); })) {
    return false;
  }
  // §4.2.2: the next leader removes this one.
  if (const Member* me = changed.config.find(self_); !me || !me->is_voter) {
    return std::ranges::any_of(members,
                               [&](const Member& to) { return transfer_leadership(now, to.id); });
  }
  issue(now, std::move(changed));
  return true;
}

bool Raft::start_new_term(Instant now) {
  if (!is_master(now)) return false;
  campaign(now, Campaign::kTransfer);
  return true;
}

// §3.10. The leader gives up its lease first, because the transferee's voters will not honor it.
bool Raft::transfer_leadership(Instant now, const Id& to) {
  if (!is_master(now) || to == self_ || !is_recently_active(now, to) ||
      !config().find(to)->promotable())
    return false;
  send(to, TimeoutNow{});
  become_follower(now);
  return true;
}

}  // namespace ginnel::raft

// ElectionManager with an external election (etcd): hubs query it and announce the result to their
// nodes.
#include "node/coordination/master/election_manager.h"
#include "proto/records/codec.h"

namespace ginnel::node {

void ElectionManager::set_external_leader(Instant now, const raft::ExternalLeader& leader,
                                          Instant until) {
  external_ = ExternalState{leader, until};
  external_error_.reset();
  update_external(now);
  report_if_changed(now);
}

// A failure of one etcd member is harmless as long as another one responds in time. A rejection is
// not: a cluster that is out of space still renews the lease, but issues no tokens.
void ElectionManager::set_external_error(Instant now, Error error) {
  if (error.code == Errc::kDenied) {
    out_.warn_rate_limited(now, next_rejection_warning_, Errc::kNoQuorum, error.text);
  } else if (!external_ || external_->until <= now) {
    out_.warn_rate_limited(now, next_external_warning_, Errc::kNoQuorum, error.text);
  }
  external_error_ = std::move(error);
}

bool ElectionManager::may_lead_externally(const Id& id) const {
  return id.is_hub() && !is_former_member(id) && !(id == self_.id && is_revoked());
}

raft::Fence ElectionManager::last_raft_fence() const {
  return leader_tracker_.last() ? raft::make_fence(leader_tracker_.last()->term + 1) - 1 : 0;
}

// The bound stays a whole term ahead, so it is rarely written and tokens rarely wait for the write.
void ElectionManager::reserve_fence(raft::Fence fence) {
  const raft::Term term = fence / raft::kGrantsPerTerm + 2;
  if (term <= reserved_term_) return;
  reserved_term_ = term;
  ByteVector record(sizeof term);
  Writer(record).u64le(term);
  out_.store("reserved-term", std::move(record));
}

// Keeps tokens increasing when a network returns to Raft. If that exhausts the generation's terms,
// there is no Master until `hub recover`.
void ElectionManager::skip_reserved_terms(raft::HardState& state) const {
  const raft::Term term = std::min(reserved_term_, state.certificate.generation.last_term());
  if (state.certificate.config.members.empty() || term <= state.term) return;
  state.term = term;
  state.vote = Id();
}

// The higher fencing token wins, since a network may switch between Raft and etcd.
const ElectionManager::ExternalState* ElectionManager::external() const {
  const bool raft_is_newer =
      leader_tracker_.last() && external_ &&
      raft::make_fence(leader_tracker_.last()->term) > external_->leader.fence;
  return external_ && !raft_is_newer ? &*external_ : nullptr;
}

bool ElectionManager::is_external_leader_alive(Instant now) const {
  if (config_.hub) return now < external_->until;
  // A Master that restarted while etcd was down cannot announce the loss of its lease.
  if (reports_outage(external_->leader.id)) return false;
  return external_->leader.has_lease && is_reachable(now, external_->leader.id);
}

bool ElectionManager::is_external_master(Instant now) const {
  return config_.hub && external_ && external_->leader.id == self_.id && now < external_->until;
}

// Announces a change of Master or the loss of its lease.
void ElectionManager::update_external(Instant now) {
  if (!config_.hub || !external_) return;
  external_->leader.has_lease = now < external_->until;
  if (external_announced_ == external_->leader) return;
  external_announced_ = external_->leader;
  for (const auto& [handle, session] : sessions_.all()) announce_external(*session);
}

void ElectionManager::announce_external(Session& session) {
  if (!external_announced_ || !session.is_ready() || !session.has_streams()) return;
  sessions_.send_control(session, wire::ControlType::kExternalLeader,
                         records::encode(*external_announced_));
}

void ElectionManager::handle_external_leader(Instant now, Session& session, ConstBytes body) {
  const auto leader = out_.parsed(raft::parse_external_leader(body));
  if (!leader || !session.id->is_hub()) return;
  if (config_.hub) {
    if (config_.hub->external_master) return;
    return warn_rate_limited(now, session, Errc::kConfigValue,
                             "another hub elects the Master through etcd but this one does not; "
                             "set hub.etcd on all hubs");
  }
  const raft::Fence known_fence = external_ ? external_->leader.fence : 0;
  const bool is_from_leader = *session.id == leader->id;
  if (leader->fence < known_fence || (leader->fence == known_fence && !is_from_leader)) return;
  external_ = ExternalState{*leader, Instant{}};
  external_->leader.has_lease = leader->has_lease || !is_from_leader;
  report_if_changed(now);
}

}  // namespace ginnel::node

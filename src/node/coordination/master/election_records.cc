// ElectionManager: the admin records that steer the election.

#include "base/problem_ids.h"
#include "node/coordination/master/election_manager.h"
#include "proto/records/registry.h"

namespace ginnel::node {
namespace {

// After a start, the time that nodes get to reconnect and report their generation before a
// recovery.
constexpr Nanoseconds kRecoveryDelay = 10s;

raft::Generation generation_of(const records::RecordPtr& record) {
  return {record->as<records::Recovery>().generation, record->as<records::Recovery>().nonce};
}

Error recovery_error(raft::Raft::RecoveryError error, bool has_slot) {
  using enum raft::Raft::RecoveryError;
  if (error == kStillProbing)
    return {Errc::kWouldBlock, "still looking for other nodes", "try again"};
  if (error == kExhausted) return {Errc::kUsage, "too many recoveries", "create a new network"};
  if (error == kHasQuorum)
    return {Errc::kUsage, "cannot recover: a healthy majority of the voters is reachable",
            hints::kRemoveVoter};
  return {Errc::kUsage,
          has_slot ? "cannot recover: that slot is not available"
                   : "cannot recover: this hub does not know its slot, which keeps its fencing "
                     "tokens distinct from those of other hubs",
          hints::kRecoverWithSlot};
}

}  // namespace

// A member that this node has merely not heard of is not a former one.
bool ElectionManager::is_former_member(const Id& id) const {
  const records::Authority& authority = trust_.authority();
  if (authority.is_hub(id)) return false;
  const auto member = records::Registry(authority, self_.identity_key).find(id);
  return member ? member->verdict != records::Verdict::kValid : authority.is_revoked(id);
}

bool ElectionManager::is_authorized(raft::Generation generation) const {
  return generation == raft::Generation() ||
         std::ranges::count(trust_.authority().all<records::Recovery>(), generation,
                            generation_of) > 0;
}

Result<records::Recovery, Error> ElectionManager::plan_recovery(Instant now, const Id& hub,
                                                                std::optional<std::uint8_t> slot) {
  using enum raft::Raft::RecoveryError;
  if (config_.hub ? is_etcd_hub() : uses_etcd()) return Fail(external_election_error());
  const bool is_local = hub == self_.id && config_.hub && raft_;
  const Session* session = find(hub);
  if (!is_local && !(session && session->registration()))
    return Fail(Error{Errc::kNotAHub, "cannot recover: that is not a hub that is online",
                      hints::kListHubs});

  const auto known = master(now);
  const raft::Configuration config =
      is_local ? raft_->config() : raft::Configuration{0, known ? known->members : raft::Members()};
  std::optional<raft::Raft::RecoveryError> error;
  raft::Generation newest =
      leader_tracker_.last() ? leader_tracker_.last()->generation : raft::Generation();
  for (const records::RecordPtr& record : trust_.authority().all<records::Recovery>())
    newest = std::max(newest, generation_of(record));
  if (is_local ? raft_->leader(now).has_value()
               : known && known->is_present && !reports_outage(hub)) {
    error = kHasQuorum;
  } else if (is_local ? now < started_at_ + kRecoveryDelay : !reports_outage(hub)) {
    error = kStillProbing;
  } else if (is_local) {
    if (const auto planned = raft_->plan_recovery(now, slot); !planned) error = planned.error();
    newest = std::max(newest, raft_->certificate().generation);
  } else if (hubs_.at(hub) == raft::Outage::kElecting) {
    error = kHasQuorum;
  }
  const auto number = raft::Raft::next_generation(newest, config, hub, slot);
  if (error || !number)
    return Fail(recovery_error(error ? *error : number.error(), slot.has_value()));
  return records::Recovery{hub, is_local ? epoch_ : session->registration()->hub_epoch, *number,
                           rng_.u32()};
}

// Without a vote, hubs take part and peers do not.
void ElectionManager::apply_vote(Instant now, const Id& id) {
  const records::RecordPtr vote = trust_.authority().current<records::Vote>(id);
  request_conf_change(now, {id, vote ? vote->as<records::Vote>().participates : id.is_hub()});
}

// A thief's generation would outrank every honest one. Its voters have lost their earlier state, so
// an admin may have to recover the election.
void ElectionManager::discard_unauthorized(Instant now) {
  if (leader_tracker_.last() && !is_authorized(leader_tracker_.last()->generation)) {
    leader_tracker_ = {};
    out_.store("master", {});
  }
  if (!raft_ || is_authorized(raft_->certificate().generation)) return;
  pending_persists_.clear();
  persist_results_.clear();
  out_.store("election", {});
  start_raft(now, {});
}

void ElectionManager::handle_records(Instant now, const std::vector<records::RecordPtr>& changed) {
  const records::Authority& authority = trust_.authority();
  for (const records::RecordPtr& record : changed) {
    if (const auto* vote = record->get_if<records::Vote>()) {
      if (record == authority.current<records::Vote>(vote->id)) apply_vote(now, vote->id);
    } else if (const auto* recovery = record->get_if<records::Recovery>()) {
      // Naming the incarnation keeps a hub that has lost its state from repeating a generation.
      if (raft_ && recovery->hub == self_.id && recovery->epoch == epoch_ &&
          authority.stands(*record))
        raft_->recover(now, generation_of(record));
      for (const auto& [from, certificate] : std::exchange(unauthorized_, {}))
        observe(now, from, certificate);
      pump(now);
    } else if (const auto* removal = record->get_if<records::Removal>()) {
      discard_unauthorized(now);
      for (const records::RecordPtr& other :
           authority.set().select(records::kind_of<records::Vote>())) {
        if (other->signer == removal->admin && !authority.stands(*other))
          apply_vote(now, other->as<records::Vote>().id);
      }
      pump(now);
    }
  }
}

}  // namespace ginnel::node

// ElectionManager: operator membership changes.
#include "node/coordination/master/pending_conf_changes.h"

#include "base/problem_ids.h"
#include "node/coordination/master/election_manager.h"
#include "proto/raft/voters.h"
#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

using raft::Member;

bool leaves_eligible_hub(const raft::ConfChangeRequest& request, const raft::Members& members) {
  return std::ranges::any_of(members, [&](const Member& member) {
    return !member.is_witness() && !member.is_demoted && member.id != request.id;
  });
}

}  // namespace

Result<raft::ConfChangeRequest, Error> ElectionManager::plan_conf_change(Instant now,
                                                                         const std::string& peer,
                                                                         bool participates) const {
  const auto master = this->master(now);
  if (uses_etcd()) return Fail(external_election_error());
  if (!master) {
    return Fail(Error{Errc::kNoQuorum, "no Master is known to this node", hints::kShowMaster});
  }
  const auto id = names_->resolve(peer);
  if (!id) return Fail(id.error());
  const raft::ConfChangeRequest request{*id, participates};
  if (!participates && !leaves_eligible_hub(request, master->members)) {
    return Fail(
        Error{Errc::kUsage, peer + " is the last hub that can be Master", hints::kAddHubFirst});
  }
  return request;
}

void ElectionManager::request_conf_change(Instant now, const raft::ConfChangeRequest& request) {
  if (!config_.hub || !raft_) return;
  conf_changes_.add(now, request);
  pump(now);
}

// Demotes a member whose identity is in use on two machines. They could vote differently in one
// term and elect two Masters with the same fencing token.
void ElectionManager::handle_duplicate_identity(Instant now, const Id& id) {
  const auto master = this->master(now);
  const raft::ConfChangeRequest request{id, false};
  if (!config_.hub || !raft_ || !master || raft::is_applied(request, master->members) ||
      !leaves_eligible_hub(request, master->members)) {
    return;
  }
  const bool already_pending = std::ranges::count(conf_changes_.pending(), request) > 0;
  conf_changes_.add(now, request);
  if (already_pending) return pump(now);
  const Peer* peer = directory_.find(id);
  const std::string name = peer ? peer->record.name : id.text();
  out_.notice(Notice::Level::kWarning, Errc::kDuplicateIdentity,
              name + " no longer votes because two machines share its identity",
              hints::kStopCloneAndPromote, {name});
  pump(now);
}

bool ElectionManager::is_conf_change_complete(Instant now,
                                              const raft::ConfChangeRequest& request) const {
  const auto master = this->master(now);
  const auto all = [](const Id&) { return true; };
  return master && raft::is_applied(request, master->members) &&
         !raft::next_conf_change(master->members, all);
}

void ElectionManager::handle_conf_change(Instant now, const Id& from, ConstBytes body) {
  const auto request = out_.parsed(records::decode<raft::ConfChangeRequest>(body));
  if (!request || request->id != from || !is_master(now)) return;
  if (!raft::is_applied(*request, raft_->config().members)) conf_changes_.add(now, *request);
  pump(now);
}

void ElectionManager::forward_conf_changes(Instant now) {
  const auto due = conf_changes_.next_retry();
  if (!due || *due > now) return;
  conf_changes_.mark_sent(now);
  const auto master = this->master(now);
  conf_changes_.prune(now, master ? master->members : raft::Members());
  Session* session = master ? find(master->id) : nullptr;
  if (!session || !session->is_ready() || !session->has_streams()) return;
  for (const raft::ConfChangeRequest& request : conf_changes_.pending()) {
    if (request.id != self_.id) continue;
    sessions_.send_control(*session, wire::ControlType::kConfChangeRequest,
                           records::encode(request));
  }
}

// Returns nullopt if no pending change can be applied.
std::optional<raft::Members> ElectionManager::requested_membership(Instant now) {
  const raft::Members& current = raft_->config().members;
  conf_changes_.prune(now, current);
  for (const raft::ConfChangeRequest& request : conf_changes_.pending()) {
    const Peer* peer = directory_.find(request.id);
    const bool is_member = raft_->config().find(request.id);
    if (!is_member && (!peer || is_former_member(request.id))) continue;
    auto desired = raft::apply_conf_change(
        request, current, peer ? peer->record.identity_key : crypto::IdentityPublic());
    if (desired != current) return desired;
  }
  return std::nullopt;
}

}  // namespace ginnel::node

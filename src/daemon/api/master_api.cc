#include "daemon/api/master_api.h"

#include <algorithm>

#include "base/problem_ids.h"
#include "daemon/api/on_disconnect.h"
#include "io/clock.h"
#include "local_api/http/error_document.h"
#include "local_api/status/election_status.h"
#include "local_api/status/peers.h"
#include "node/admin/administration.h"
#include "node/coordination/master/lock_service.h"
#include "node/node.h"
#include "proto/raft/voters.h"

namespace ginnel::daemon {
namespace {

// How often to check whether a membership change has completed or timed out.
constexpr Nanoseconds kChangePollInterval = 50ms;

}  // namespace

MasterApi::MasterApi(runtime::Engine& engine, admin::AdminApi& admin)
    : engine_(engine),
      admin_(admin),
      alarm_(engine.loop().add_alarm([this] { check_changes(); })) {}

MasterApi::~MasterApi() { engine_.loop().remove(alarm_); }

void MasterApi::show(const local_api::Responder& responder) {
  responder.ok(doc::encode(document()));
}

void MasterApi::promote(const VoteCall& call, const local_api::Responder& responder) {
  request_change(call, true, responder);
}

void MasterApi::demote(const VoteCall& call, const local_api::Responder& responder) {
  request_change(call, false, responder);
}

void MasterApi::request_change(const VoteCall& call, bool participates,
                               const local_api::Responder& responder) {
  const auto change = std::make_shared<raft::ConfChangeRequest>();  // passed between the callbacks
  const auto vote = [=, this] {
    const auto request =
        engine_.node().admin().set_vote(io::now(), call.request.peer, participates);
    if (request) *change = *request;
    return admin::to_response(request);
  };
  admin_.run(call.credentials, vote, [=, this](const admin::Response& done) {
    if (!done) return responder.fail(done.error());
    changes_.push_back({responder, *change, io::now() + node::kConfChangeTimeout});
    engine_.pump();
    check_changes();
  });
}

void MasterApi::check_changes() {
  const Instant now = io::now();
  std::erase_if(changes_, [&](const PendingChange& change) { return try_complete(change, now); });
  if (!changes_.empty()) engine_.loop().set(alarm_, now + kChangePollInterval);
}

bool MasterApi::try_complete(const PendingChange& change, Instant now) const {
  const node::ElectionManager& mastership = engine_.node().election_manager();
  const bool timed_out = change.deadline <= now;
  if (!timed_out && !mastership.is_conf_change_complete(now, change.conf_change))
    return change.responder.cancelled();
  const auto master = mastership.master(now);
  if (!master || !raft::is_applied(change.conf_change, master->members)) {
    change.responder.fail(
        Error{Errc::kNoQuorum, "cannot change the voters: no quorum", hints::kStartHubsOrRecover});
    return true;
  }
  const auto member = std::ranges::find(master->members, change.conf_change.id, &raft::Member::id);
  doc::Voter out{.node = node_ref(engine_.node(), change.conf_change.id)};
  if (member != master->members.end()) out.role = election_role_name(*member);
  change.responder.ok(doc::encode(out));
  return true;
}

// The first line reports the current Master.
void MasterApi::watch(const doc::MasterWatchRequest& request,
                      const local_api::Responder& responder) {
  const std::uint64_t watcher_id = next_id_++;
  watchers_.emplace(watcher_id, Watcher{responder, request.members});
  on_disconnect(engine_, responder, [this, watcher_id] { watchers_.erase(watcher_id); });
  responder.begin();
  (void)responder.write_line(doc::encode(document()));
}

void MasterApi::list_locks(const local_api::Responder& responder) {
  const std::uint64_t call = engine_.next_call_id();
  pending_lists_.emplace(call, responder);
  engine_.node().locks().list(io::now(), call);
}

void MasterApi::on_locks_listed(const node::LocksListed& listed) {
  const auto pending = pending_lists_.extract(listed.call);
  if (pending.empty()) return;
  if (!listed.locks) return pending.mapped().fail(listed.locks.error());
  doc::Locks out;
  for (const wire::LockEntry& row : *listed.locks) {
    out.locks.push_back({.name = row.name, .fence = row.fence, .waiting = row.waiters});
    if (!row.holder.is_nil()) out.locks.back().holder = node_ref(engine_.node(), row.holder);
  }
  pending.mapped().ok(doc::encode(out));
}

void MasterApi::handle(const node::Event& event) {
  if (const auto* listed = std::get_if<node::LocksListed>(&event)) return on_locks_listed(*listed);
  const auto* changed = std::get_if<node::MasterChanged>(&event);
  if (watchers_.empty() || !changed) return;
  const std::string line = doc::encode(document());
  for (auto& [watcher_id, watcher] : watchers_) {
    if (watcher.wants_members || !changed->members_only) (void)watcher.responder.write_line(line);
  }
}

doc::Master MasterApi::document() const {
  const node::Node& node = engine_.node();
  const auto master = node.election_manager().master(io::now());
  doc::Master out{.backend = node.election_manager().uses_etcd() ? "etcd" : "raft"};
  if (!master) return out;
  for (const raft::Member& member : master->members) {
    out.members.push_back({.node = node_ref(node, member.id),
                           .role = std::string(election_role_name(member)),
                           .slot = member.slot});
  }
  std::ranges::stable_sort(out.members, {},
                           [](const doc::Voter& voter) { return voter.node.name; });
  out.node = node_ref(node, master->id);
  out.state = master->is_present ? "online" : "down";
  out.here = node.election_manager().is_master(io::now());
  out.fence = master->fence;
  if (const auto id = node.election_manager().provisional(io::now()))
    out.provisional = {.node = node_ref(node, *id), .here = *id == node.self().id};
  return out;
}

}  // namespace ginnel::daemon

#include "daemon/api/master_api.h"

#include <algorithm>

#include "daemon/daemon.h"
#include "io/clock.h"
#include "proto/raft/voters.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/election_status.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {
namespace {

// How often to check whether a membership change has completed or timed out.
constexpr Nanoseconds kChangePollInterval = 50ms;

}  // namespace

MasterApi::MasterApi(Daemon& daemon)
    : daemon_(daemon), alarm_(daemon.loop().add_alarm([this] { check_changes(); })) {}

MasterApi::~MasterApi() { daemon_.loop().remove(alarm_); }

void MasterApi::show(const local_api::Responder& responder) { responder.ok(dump(master_json())); }

void MasterApi::promote(const nlohmann::json& body, const local_api::Responder& responder) {
  request_change(body, true, responder);
}

void MasterApi::demote(const nlohmann::json& body, const local_api::Responder& responder) {
  request_change(body, false, responder);
}

void MasterApi::request_change(const json& body, bool participates,
                               const local_api::Responder& responder) {
  const auto change = std::make_shared<raft::ConfChangeRequest>();  // passed between the callbacks
  const auto vote = [=, this] {
    const auto request =
        daemon_.node().admin().set_vote(io::now(), string_at(body, "peer"), participates);
    if (request) *change = *request;
    return admin::to_response(request);
  };
  daemon_.admin().run(body, vote, [=, this](const admin::Response& done) {
    if (!done) return responder.fail(done.error());
    changes_.push_back({responder, *change, io::now() + node::kConfChangeTimeout});
    daemon_.pump();
    check_changes();
  });
}

void MasterApi::check_changes() {
  const Instant now = io::now();
  std::erase_if(changes_, [&](const PendingChange& change) { return try_complete(change, now); });
  if (!changes_.empty()) daemon_.loop().set(alarm_, now + kChangePollInterval);
}

bool MasterApi::try_complete(const PendingChange& change, Instant now) const {
  const node::ElectionManager& mastership = daemon_.node().election_manager();
  const bool timed_out = change.deadline <= now;
  if (!timed_out && !mastership.is_conf_change_complete(now, change.conf_change))
    return change.responder.cancelled();
  const auto master = mastership.master(now);
  json out = sender_json(daemon_.node(), change.conf_change.id);
  if (!master || !raft::is_applied(change.conf_change, master->members)) {
    change.responder.fail(
        Error{Errc::kNoQuorum, "cannot change the voters: no quorum",
              "start the hubs that `ginnel hubs` shows as down; if one is permanently lost, run "
              "`ginnel hub recover --yes`, then revoke it"});
    return true;
  }
  const auto member = std::ranges::find(master->members, change.conf_change.id, &raft::Member::id);
  out["v"] = 1;
  out["role"] = member == master->members.end() ? json() : json(election_role_name(*member));
  change.responder.ok(dump(out));
  return true;
}

// The first line reports the current Master.
void MasterApi::watch(const json& body, const local_api::Responder& responder) {
  const std::uint64_t watcher_id = next_id_++;
  watchers_.emplace(watcher_id, Watcher{responder, bool_at(body, "members", true)});
  daemon_.on_disconnect(responder, [this, watcher_id] { watchers_.erase(watcher_id); });
  responder.begin();
  (void)responder.write_line(dump(master_json()));
}

void MasterApi::handle(const node::Event& event) {
  const auto* changed = std::get_if<node::MasterChanged>(&event);
  if (watchers_.empty() || !changed) return;
  const std::string line = dump(master_json());
  for (auto& [watcher_id, watcher] : watchers_) {
    if (watcher.wants_members || !changed->members_only) (void)watcher.responder.write_line(line);
  }
}

nlohmann::json MasterApi::master_json() const {
  const node::Node& node = daemon_.node();
  const auto master = node.election_manager().master(io::now());
  const char* backend = node.election_manager().uses_etcd() ? "etcd" : "raft";
  if (!master)
    return {{"v", 1}, {"backend", backend}, {"state", "unknown"}, {"members", json::array()}};
  json members = json::array();
  for (const raft::Member& member : master->members) {
    members.push_back(sender_json(node, member.id));
    members.back()["role"] = election_role_name(member);
    members.back()["slot"] = member.slot;
  }
  json out = sender_json(node, master->id);
  out["v"] = 1;
  out["backend"] = backend;
  out["state"] = master->is_present ? "online" : "down";
  out["here"] = node.election_manager().is_master(io::now());
  out["fence"] = master->fence;
  if (const auto provisional = node.election_manager().provisional(io::now())) {
    out["provisional"] = sender_json(node, *provisional);
    out["provisional"]["here"] = *provisional == node.self().id;
  }
  out["members"] = sorted_by(std::move(members), "name");
  return out;
}

}  // namespace ginnel::daemon


#include "base/problem_ids.h"
#include "node/admin/administration.h"

namespace ginnel::node {

Result<raft::ConfChangeRequest, Error> Administration::set_vote(Instant now,
                                                                const std::string& peer,
                                                                bool participates) {
  const auto request = election_.plan_conf_change(now, peer, participates);
  if (!request) return request;
  if (auto allowed = signer_.check("change other votes"); !allowed) {
    if (!config_.hub || request->id != self_.id) return Fail(allowed.error());
    election_.request_conf_change(now, *request);
  } else if (auto done = sign_change(now, records::Vote{request->id, participates}); !done) {
    return Fail(done.error());
  }
  return request;
}

Result<void, Error> Administration::recover_election(Instant now, std::string_view hub,
                                                     std::optional<std::uint8_t> slot) {
  if (auto allowed = signer_.check("recover the election"); !allowed) return allowed;
  Result<Id, Error> id = hub.empty() ? self_.id : names_->resolve(hub);
  if (hub.empty() && !config_.hub) {
    std::vector<Id> online;
    for (const auto& [handle, session] : sessions_.hubs()) {
      if (session->is_to_online_hub()) online.push_back(*session->id);
    }
    if (online.size() != 1)
      return Fail(Error{Errc::kUsage,
                        "cannot recover: name the hub that is to become the only voter",
                        hints::kNameHubToRecover});
    id = online.front();
  }
  if (!id) return Fail(id.error());
  const auto recovery = election_.plan_recovery(now, *id, slot);
  if (!recovery) return Fail(recovery.error());
  return sign(now, *recovery);
}

}  // namespace ginnel::node

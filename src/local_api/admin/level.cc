// The calls that show and raise the network level.

#include "base/problem_ids.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "local_api/status/level_status.h"
#include "node/node.h"
#include "node/reporting/sighting_service.h"

namespace ginnel::admin {

Result<doc::NetworkLevel, Error> show_level(node::Node& node) {
  if (node.authority().uses_shared_secret())
    return Fail(Error{Errc::kSharedSecret, "a shared-secret network has no level",
                      "upgrade its nodes in any order; there is no further step"});
  doc::NetworkLevel out{.level = node.authority().level(), .newest = records::kNewestLevel};
  if (!node.has_history()) return out;
  if (!node.sightings().refresh(io::now()))
    return Fail(
        Error{Errc::kWouldBlock, "the hubs have not reported on all nodes", hints::kListHubs});
  std::vector<doc::UnreadyNode> unready;
  for (const records::Member& member : members_with_access(node)) {
    const LevelReadiness readiness = readiness_of(node, member.id);
    if (readiness == LevelReadiness::kReady) continue;
    const auto seen = node.sightings().find(io::now(), member.id);
    unready.push_back({.name = member.name,
                       .id = member.id.text(),
                       .state = readiness == LevelReadiness::kTooOld ? "too old" : "not seen",
                       .version = seen ? seen->software_version : ""});
  }
  std::ranges::sort(unready, {}, &doc::UnreadyNode::name);
  out.nodes = std::move(unready);
  if (node.authority().requires_bound_hubs()) return out;
  // If a hub's claim is in doubt, the raise fails and explains that.
  if (const auto plan = node.admin().plan_hub_bindings()) {
    for (const node::HubBinding& binding : *plan)
      out.hubs.push_back({binding.name, binding.claim.ipv4.text(), binding.hub.id.text()});
  }
  return out;
}

Result<doc::NetworkLevel, Error> raise_level(node::Node& node,
                                             const doc::RaiseLevelRequest& request) {
  auto out = show_level(node);
  if (!out) return out;
  if (auto allowed = node.admin_signer().check("raise the network level"); !allowed)
    return Fail(allowed.error());
  if (out->level < out->newest && !out->nodes->empty() && !request.force)
    return Fail(
        Error{Errc::kConflict,
              "cannot raise the network level: some nodes are too old or have not been seen",
              hints::kUpgradeOrForce});
  if (auto done = node.admin().raise_level(io::now()); !done) return Fail(done.error());
  out->level = node.authority().level();
  for (const auto& [address, holder] : node.admin().unreserved_addresses(io::now()))
    out->skipped.push_back({address.text(), holder});
  return out;
}

}  // namespace ginnel::admin

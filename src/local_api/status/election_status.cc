#include "local_api/status/election_status.h"

#include <algorithm>

#include "base/hub_errors.h"
#include "base/problem_ids.h"
#include "io/clock.h"
#include "local_api/status/health.h"
#include "local_api/status/peers.h"
#include "local_api/status/subjects.h"
#include "node/coordination/master/election_manager.h"
#include "node/node.h"
#include "proto/raft/voters.h"

namespace ginnel {

std::string_view election_role_name(const raft::Member& member) {
  if (member.is_demoted) return "out";
  if (member.is_witness()) return member.is_voter ? "witness" : "idle witness";
  return member.is_voter ? "voter" : "standby";
}

void add_hub_roles(const node::Node& node, doc::HubRoles& document) {
  const auto master = node.election_manager().master(io::now());
  if (!master) return;
  const auto provisional = node.election_manager().provisional(io::now());
  if (provisional) document.provisional = node_ref(node, *provisional);
  std::vector<doc::Witness>& witnesses = document.witnesses.emplace();
  for (const raft::Member& member : master->members) {
    if (!member.is_witness()) continue;
    const bool is_self = member.id == node.self().id;
    const PeerState state = is_self ? PeerState::kOnline : lookup_peer(node, member.id).state;
    witnesses.push_back(
        {node_ref(node, member.id), state, std::string(election_role_name(member))});
  }
  std::ranges::sort(witnesses, {}, [](const doc::Witness& witness) { return witness.node.name; });
  for (doc::Hub& hub : document.hubs) {
    const auto member = std::ranges::find(master->members, hub.id, &raft::Member::id);
    if (master->is_present && hub.id == master->id) {
      hub.role = "master";
    } else if (member != master->members.end()) {
      hub.role = hub.id == provisional ? "provisional" : election_role_name(*member);
    }
  }
}

void add_election_status(const node::Node& node, doc::Status& status) {
  add_hub_roles(node, status);
  const auto outage = node.election_manager().diagnose(io::now());
  const bool is_used = node.election_manager().is_used() || node.election_manager().is_etcd_hub() ||
                       !peers_reporting(node, Errc::kNoQuorum).empty();
  // A peer that reaches no hub already reports why.
  if (outage && is_used && (node.is_hub() || status.has_online_hub())) {
    status.health.push_back({.code = Errc::kNoQuorum,
                             .severity = Severity::kError,
                             .text = "no Master: " + outage->error.text,
                             .fix = command_hint(outage->error),
                             .cause = std::string(outage->cause),
                             .subject = kMasterSubject});
  }
  const auto master = node.election_manager().master(io::now());
  if (!master) return;
  const bool lacks_witness = raft::provisional_leader(master->members).has_value();
  if (lacks_witness && is_used && node.is_hub()) {
    status.health.push_back(
        health_problem(HealthCode::kWitness, make_no_witness_error(), kMasterSubject));
  }
  if (master->is_present)
    status.master = {node_ref(node, master->id), master->fence, lacks_witness};
}

}  // namespace ginnel

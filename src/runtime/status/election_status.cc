#include "runtime/status/election_status.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/hub_errors.h"
#include "io/clock.h"
#include "proto/raft/voters.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/peers.h"

namespace ginnel {

using nlohmann::json;

std::string_view election_role_name(const raft::Member& member) {
  if (member.is_demoted) return "out";
  if (member.is_witness()) return member.is_voter ? "witness" : "idle witness";
  return member.is_voter ? "voter" : "standby";
}

void add_election_status(const node::Node& node, json& document) {
  const auto outage = node.election_manager().diagnose(io::now());
  // A peer that reaches no hub already reports why.
  const bool has_hub = node.is_hub() || std::ranges::any_of(document["hubs"], [](const json& hub) {
                         return string_at(hub, "state") == "online";
                       });
  if (outage && has_hub && document.contains("health")) {
    document["health"].push_back({{"code", code_name(Errc::kNoQuorum)},
                                  {"cause", outage->cause},
                                  {"severity", "error"},
                                  {"text", "no Master: " + outage->text},
                                  {"fix", outage->hint}});
  }
  const auto master = node.election_manager().master(io::now());
  if (!master) return;
  const auto provisional = node.election_manager().provisional(io::now());
  const bool lacks_witness = raft::provisional_leader(master->members).has_value();
  if (lacks_witness && node.is_hub() && document.contains("health")) {
    const Error warning = make_no_witness_error();
    document["health"].push_back({{"code", "E_WITNESS"},
                                  {"severity", "warning"},
                                  {"text", warning.text},
                                  {"fix", warning.hint}});
  }
  if (document.contains("master") && master->is_present) {
    document["master"] = sender_json(node, master->id);
    document["master"]["fence"] = master->fence;
    document["master"]["lacks_witness"] = lacks_witness;
  }
  if (provisional) document["provisional"] = sender_json(node, *provisional);
  json witnesses = json::array();
  for (const raft::Member& member : master->members) {
    if (!member.is_witness()) continue;
    json& witness = witnesses.emplace_back(sender_json(node, member.id));
    const bool is_self = member.id == node.self().id;
    const PeerState state = is_self ? PeerState::kOnline : lookup_peer(node, member.id).state;
    witness["state"] = peer_state_name(state);
    witness["role"] = election_role_name(member);
  }
  document["witnesses"] = sorted_by(std::move(witnesses), "name");
  for (json& hub : document["hubs"]) {
    if (master->is_present && hub["id"] == master->id.text()) hub["role"] = "master";
    const auto matches = [&](const auto& member) { return hub["id"] == member.id.text(); };
    const auto member = std::ranges::find_if(master->members, matches);
    if (member == master->members.end()) continue;
    const bool is_master = member->id == master->id && master->is_present;
    hub["role"] = is_master                   ? "master"
                  : member->id == provisional ? "provisional"
                                              : election_role_name(*member);
  }
}

}  // namespace ginnel

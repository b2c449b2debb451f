// The lists of nodes, invitations and admin keys.
#include "base/rfc3339.h"
#include "io/clock.h"
#include "runtime/admin/calls.h"
#include "runtime/status/documents.h"
#include "runtime/status/health.h"

namespace ginnel::admin {
namespace {

using records::RecordPtr;
using records::Verdict;

json date_or_null(std::uint64_t seconds) {
  return seconds == 0 ? json() : json(rfc3339(records::to_wall(seconds)));
}

// Adds the fields that do not apply to this kind of row.
json node_row(const json& fields) {
  json out{{"tags", json::object()}, {"ephemeral", false}, {"stopped", false}, {"health", nullptr}};
  for (const char* key : {"id", "address", "since", "until", "last_seen", "version", "serial",
                          "token", "let_in_by", "creator", "revoked", "revoked_by", "owner", "end"})
    out[key] = nullptr;
  out.update(fields);
  return out;
}

json wg_client_json(node::Node& node, const node::KnownWgClient& client) {
  const node::Session* tunnel = node.wg_clients().find_name(client.name);
  const node::Peer* gateway = node.directory().find(client.via);
  const bool is_online = tunnel ? node::WgClientManager::is_online(io::now(), *tunnel)
                                : client.is_online && gateway && gateway->is_online();
  return node_row({{"name", client.name},
                   {"address", client.addresses.front().text()},
                   {"state", is_online ? "online" : "offline"},
                   {"role", "wg-client"},
                   {"tags", tags_json(client.tags)},
                   {"since", date_or_null(client.created_seconds)},
                   {"let_in_by", name_of(node, client.via)},
                   {"creator", client.is_exported() ? json(name_of(node, client.creator)) : json()},
                   {"last_seen", is_online ? json(rfc3339(io::wall())) : json()}});
}

const char* member_state(const records::Member& member, const records::Tenure& tenure,
                         bool is_online) {
  if (member.verdict == Verdict::kLeft) return "left";
  if (member.verdict == Verdict::kUnconfirmed) return "unconfirmed";
  if (member.verdict != Verdict::kValid) return "revoked";
  if (records::end_of(tenure) <= io::wall()) return "ended";
  return is_online ? "online" : member.not_after <= io::wall() ? "expired" : "offline";
}

}  // namespace

Result<void, Error> check_history(const node::Node& node, const std::string& what) {
  if (node.is_hub() || node.has_history()) return {};
  return Fail(Error{Errc::kDenied,
                    "cannot list " + what + ": this node is not a hub and has no admin key",
                    "run this on a node from `ginnel hubs` or `ginnel admin ls`"});
}

json tenure_json(const records::Tenure& tenure) {
  return {{"owner", text_or_null(tenure.owner.name)}, {"end", date_or_null(tenure.end)}};
}

std::string name_of(const node::Node& node, const Id& id) {
  if (id == node.self().id) return node.self().name;
  if (const node::Peer* peer = node.directory().find(id)) return peer->record.name;
  if (const auto member = node.registry().find(id)) return member->name;
  for (const records::AdvertisedClient& entry : node.registry().wg_clients()) {
    if (entry.id == id) return entry.client.name;
  }
  const RecordPtr revocation = node.authority().current<records::Revocation>(id);
  const std::string name = revocation ? revocation->as<records::Revocation>().name : "";
  return name.empty() ? id.text() : name;
}

std::vector<std::string> lost_members(const std::vector<records::Member>& before,
                                      const records::Registry& after) {
  std::vector<std::string> out;
  for (const records::Member& member : before) {
    const auto now = after.find(member.id);
    if (member.verdict == Verdict::kValid && (!now || now->verdict != Verdict::kValid))
      out.push_back(member.name);
  }
  std::ranges::sort(out);
  return out;
}

// A hub could lease another name or address, so those that the node itself has signed come first.
json member_json(const node::Node& node, const records::Member& member) {
  const records::Membership& membership = member.membership;
  const bool is_self = member.id == node.self().id;
  const node::Peer* peer = node.directory().find(member.id);
  const node::PeerRecord* known = is_self ? &node.self() : peer ? &peer->record : nullptr;
  const auto info = node.status().peer_info(io::now(), member.id);
  const bool is_online = is_self || (info && info->state == PeerState::kOnline);
  const auto& sightings = node.hub().sightings();
  node::Sighting seen = sightings.contains(member.id) ? sightings.at(member.id) : node::Sighting();
  if (info && info->last_seen)
    seen.last_seen =
        std::max(seen.last_seen, records::to_seconds(Wall{} + info->last_seen->time_since_epoch()));
  const records::Tenure tenure = node.authority().tenure_of(membership.provenance());
  const RecordPtr departure = node.authority().current<records::Departure>(member.id);
  json out =
      node_row({{"id", member.id.text()},
                {"name", known ? known->name : member.name},
                {"address", (known ? known->addresses.front() : membership.grant().ipv4).text()},
                {"state", member_state(member, tenure, is_online)},
                {"role", member.id.is_hub() ? "hub" : "peer"},
                {"tags", tags_json(node.authority().tags_of(membership))},
                {"since", date_or_null(membership.grant().enrolled_at)},
                {"until", rfc3339(member.not_after)},
                {"last_seen", is_online ? json(rfc3339(io::wall())) : date_or_null(seen.last_seen)},
                {"version", text_or_null(is_self ? GINNEL_VERSION : seen.software_version)},
                {"ephemeral", membership.terms().is_ephemeral},
                {"stopped", !is_online && (seen.has_stopped || departure)},
                {"health", reported_health(node, member.id)},
                {"serial", membership.lease->version},
                {"revoked", date_or_null(departure ? departure->time : 0)}});
  out.update(tenure_json(tenure));
  if (membership.terms().expiry == 0) return out;
  out["token"] = records::short_id(membership.invitation->hash);
  out["let_in_by"] = signer_name(node.authority(), membership.invitation->signer);
  return out;
}

Response list_nodes(node::Node& node) {
  if (auto allowed = check_history(node, "all nodes"); !allowed) return Fail(allowed.error());
  std::map<Id, json> by_id;
  for (const records::Member& member : node.registry().members()) {
    if (member.verdict == Verdict::kReplaced) continue;
    if (!member.membership.terms().is_ephemeral || io::wall() < member.not_after)
      by_id[member.id] = member_json(node, member);
  }
  // Leases are not replicated in a shared-secret network, and a hub may withhold one.
  for (const auto& [id, peer] : node.directory().peers()) {
    if (by_id.contains(id)) continue;
    if (const auto certificate = records::parse_certificate(peer.record.chain))
      by_id[id] = member_json(node, {id, *certificate, Verdict::kValid, "", peer.record.not_after});
  }
  for (const RecordPtr& record : node.authority().all<records::Revocation>()) {
    const auto& revoked = record->as<records::Revocation>();
    if (record != node.authority().current<records::Revocation>(revoked.id)) continue;
    json& row = by_id[revoked.id];
    if (row.is_null())
      row = node_row({{"id", revoked.is_wg_client ? json() : json(revoked.id.text())},
                      {"name", text_or_null(revoked.name)},
                      {"state", "revoked"},
                      {"role", revoked.is_wg_client  ? "wg-client"
                               : revoked.id.is_hub() ? "hub"
                                                     : "peer"}});
    if (revoked.is_wg_client) row.update(tenure_json(node.authority().tenure_of(revoked.id)));
    row["revoked"] = date_or_null(record->time);
    row["revoked_by"] = signer_name(node.authority(), record->signer);
    if (revoked.is_unlisted) by_id.erase(revoked.id);
  }
  json rows = json::array();
  for (auto& [id, row] : by_id) rows.push_back(std::move(row));
  for (const records::AdvertisedClient& entry : node.registry().wg_clients()) {
    const node::KnownWgClient* known = node.clients().find(entry.client.name);
    if (!entry.is_revoked && records::end_of(entry.tenure) <= io::wall()) {
      rows.push_back(wg_client_json(node, {entry.client, entry.gateway}));
      rows.back().update(
          {{"id", entry.id.text()},
           {"state", "ended"},
           {"tags", tags_json(node.authority().retag(entry.id, entry.client.tags))}});
    } else if (known && known->via == entry.gateway && known->key == entry.client.key) {
      rows.push_back(wg_client_json(node, *known));
    } else {
      continue;
    }
    rows.back().update(tenure_json(entry.tenure));
  }
  return json{{"v", 1}, {"nodes", sorted_by(sorted_by(std::move(rows), "since"), "name")}};
}

Response list_invitations(const node::Node& node) {
  constexpr std::array kStates = {"open", "used", "expired", "cancelled"};  // by InvitationState
  if (auto allowed = check_history(node, "tokens"); !allowed) return Fail(allowed.error());
  json rows = json::array();
  for (const RecordPtr& record : node.authority().all<records::Invitation>()) {
    const auto& terms = record->as<records::Invitation>();
    if (terms.expiry == 0) continue;  // a direct invitation has no token
    rows.push_back(
        {{"id", records::short_id(record->hash)},
         {"state",
          kStates.at(static_cast<std::size_t>(node.registry().state_of(*record, io::wall())))},
         {"admin", signer_name(node.authority(), record->signer)},
         {"role", terms.role == Role::kHub ? "hub" : "peer"},
         {"name", text_or_null(terms.name)},
         {"uses", terms.uses},
         {"redeemed", node.registry().uses_of(record->hash)},
         {"ephemeral", terms.is_ephemeral},
         {"replaces", terms.predecessors.empty() ? json() : json(terms.predecessors.back().text())},
         {"expires", date_or_null(terms.expiry)},
         {"tags", tags_json(terms.tags)}});
    rows.back().update(tenure_json(terms.tenure));
  }
  return json{{"v", 1}, {"invites", sorted_by(std::move(rows), "expires")}};
}

json admin_json(const node::Node& node, const records::Key& key) {
  const records::Authority::Admin& entry = node.authority().admins().at(key);
  return {{"name", signer_name(node.authority(), key)},
          {"fingerprint", node::AdminKeys::fingerprint(key)},
          {"node", entry.appointment
                       ? json(name_of(node, entry.appointment->as<records::Appointment>().holder))
                       : json()},
          {"state", entry.removal ? "removed" : "active"}};
}

Response list_admins(const node::Node& node) {
  json rows = json::array();
  for (const auto& [key, entry] : node.authority().admins()) {
    if (!node.hub().uses_shared_secret()) rows.push_back(admin_json(node, key));
  }
  return json{{"v", 1}, {"admins", sorted_by(sorted_by(std::move(rows), "state"), "name")}};
}

}  // namespace ginnel::admin

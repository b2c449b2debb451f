// The lists of nodes, invitations and admin keys.

#include "base/problem_ids.h"
#include "base/rfc3339.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "local_api/status/health.h"
#include "node/members/directory/directory_client.h"
#include "node/node.h"
#include "node/reporting/sighting_service.h"
#include "node/reporting/status_view.h"

namespace ginnel::admin {
namespace {

using records::RecordPtr;
using records::Verdict;

// Of the tokens that can no longer be redeemed, only the newest are listed.
constexpr std::size_t kListedClosedTokensMax = 200;

std::string date_or_empty(std::uint64_t seconds) {
  return seconds == 0 ? "" : rfc3339(records::to_wall(seconds));
}

std::string_view wg_client_state(const node::Node& node, const records::WgClientState& client) {
  if (client.is_revoked) return "revoked";
  if (node.clients().holder_of_name(client.name).value_or(client.id) != client.id)
    return "conflict";
  if (records::end_of(client.tenure) <= io::wall()) return "ended";
  // A gateway can also lose access through its token, owner or admin key.
  const auto member = node.registry().find(client.gateway);
  if (client.is_orphaned || (member && member->verdict > Verdict::kUnconfirmed)) return "orphaned";
  if (const node::Session* tunnel = node.wg_clients().tunnel_of(client))
    return node::WgClientManager::is_online(io::now(), *tunnel) ? "online" : "offline";
  const auto gateway = node.status().peer_info(io::now(), client.gateway);
  if (!gateway || gateway->state != PeerState::kOnline) return "offline";
  const std::optional<bool> is_online = node.routes().is_reported_online(client);
  return !is_online ? "unknown" : *is_online ? "online" : "offline";
}

doc::NodeRow wg_client_row(const node::Node& node, const records::WgClientState& client) {
  const std::string_view state = wg_client_state(node, client);
  const records::Authority& authority = node.authority();
  doc::NodeRow out{.id = state == "conflict" ? client.id.text() : "",  // the name leads to another
                   .name = client.name,
                   .address = client.addresses.front().text(),
                   .state = std::string(state),
                   .role = "wg-client",
                   .tags = tag_map(client.tags),
                   .since = date_or_empty(client.record->time),
                   .last_seen = state == "online" ? rfc3339(io::wall()) : "",
                   .enrolled_by = name_of(node, client.gateway),
                   .creator = authority.uses_shared_secret()
                                  ? ""
                                  : signer_name(authority, client.record->signer)};
  out.tenure = tenure_document(client.tenure);
  return out;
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
                    hints::kUseHubOrAdminNode});
}

doc::Tenure tenure_document(const records::Tenure& tenure) {
  return {.owner = tenure.owner.name, .end = date_or_empty(tenure.end)};
}

std::string name_of(const node::Node& node, const Id& id) {
  if (id == node.self().id) return node.self().name;
  if (const node::Peer* peer = node.directory().find(id)) return peer->record.name;
  if (const auto member = node.registry().find(id)) return member->name;
  if (const RecordPtr client = node.authority().current<records::WgClient>(id))
    return client->as<records::WgClient>().name;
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
doc::NodeRow member_row(const node::Node& node, const records::Member& member) {
  const records::Membership& membership = member.membership;
  const bool is_self = member.id == node.self().id;
  const node::Peer* peer = node.directory().find(member.id);
  const node::PeerRecord* known = is_self ? &node.self() : peer ? &peer->record : nullptr;
  const auto info = node.status().peer_info(io::now(), member.id);
  const auto sighting = node.sightings().find(io::now(), member.id);
  wire::NodeSighting seen = sighting.value_or(wire::NodeSighting());
  // The directory is more recent, but in a large network a peer's covers only some nodes.
  const bool is_online = info ? info->state == PeerState::kOnline : seen.is_online;
  if (info && info->last_seen)
    seen.last_seen =
        std::max(seen.last_seen, records::to_seconds(Wall{} + info->last_seen->time_since_epoch()));
  const records::Tenure tenure = node.authority().tenure_of(membership.provenance());
  const RecordPtr departure = node.authority().current<records::Departure>(member.id);
  const std::string& name = known ? known->name : member.name;
  doc::NodeRow out{.id = member.id.text(),
                   .name = name,
                   .address = (known ? known->addresses.front() : membership.grant().ipv4).text(),
                   .state = member_state(member, tenure, is_online),
                   .role = member.id.is_hub() ? "hub" : "peer",
                   .tags = tag_map(node.authority().tags_of(membership)),
                   .since = date_or_empty(membership.grant().enrolled_at),
                   .until = rfc3339(member.not_after),
                   .last_seen = is_online ? rfc3339(io::wall()) : date_or_empty(seen.last_seen),
                   .version = seen.software_version,
                   .ephemeral = membership.terms().is_ephemeral,
                   .stopped = !is_online && (seen.has_stopped || departure),
                   .health = is_online ? reported_health(sighting, name) : std::nullopt,
                   .serial = membership.lease->version,
                   .revoked = date_or_empty(departure ? departure->time : 0)};
  const bool is_presence_known = info || sighting || !node.directory_client().is_partial() ||
                                 node.sightings().is_complete(io::now());
  if (out.state == "offline" && !is_presence_known) out.state = "unknown";
  out.tenure = tenure_document(tenure);
  if (membership.terms().expiry == 0) return out;
  out.token = records::short_id(membership.invitation->hash);
  out.enrolled_by = signer_name(node.authority(), membership.invitation->signer);
  return out;
}

Result<std::vector<doc::NodeRow>, Error> list_nodes(node::Node& node) {
  if (auto allowed = check_history(node, "all nodes"); !allowed) return Fail(allowed.error());
  if (!node.sightings().refresh(io::now()))
    return Fail(
        Error{Errc::kWouldBlock, "the hubs have not reported on all nodes", hints::kListHubs});
  std::map<Id, doc::NodeRow> by_id;
  for (const records::Member& member : node.registry().members()) {
    if (member.verdict == Verdict::kReplaced) continue;
    if (!member.membership.terms().is_ephemeral || io::wall() < member.not_after)
      by_id[member.id] = member_row(node, member);
  }
  // Leases are not replicated in a shared-secret network, and a hub may withhold one.
  for (const auto& [id, peer] : node.directory().peers()) {
    if (by_id.contains(id)) continue;
    if (const auto certificate = records::parse_certificate(peer.record.chain))
      by_id[id] = member_row(node, {id, *certificate, Verdict::kValid, "", peer.record.not_after});
  }
  for (const records::WgClientState& client : records::wg_clients(node.authority()))
    by_id[client.id] = wg_client_row(node, client);
  for (const RecordPtr& record : node.authority().all<records::Revocation>()) {
    const auto& revoked = record->as<records::Revocation>();
    if (record != node.authority().current<records::Revocation>(revoked.id)) continue;
    const bool is_listed = by_id.contains(revoked.id);
    // In a shared-secret network, any member can sign one that has no effect.
    if (node.authority().uses_shared_secret() &&
        (!is_listed || by_id[revoked.id].state != "revoked"))
      continue;
    doc::NodeRow& row = by_id[revoked.id];
    if (!is_listed)
      row = {.id = revoked.is_wg_client ? "" : revoked.id.text(),
             .name = revoked.name,
             .state = "revoked",
             .role = revoked.is_wg_client  ? "wg-client"
                     : revoked.id.is_hub() ? "hub"
                                           : "peer"};
    row.revoked = date_or_empty(record->time);
    row.revoked_by = signer_name(node.authority(), record->signer);
    if (revoked.is_unlisted) by_id.erase(revoked.id);
  }
  std::vector<doc::NodeRow> rows;
  for (auto& [id, row] : by_id) rows.push_back(std::move(row));
  return rows;
}

Result<doc::Invites, Error> list_invitations(const node::Node& node) {
  constexpr std::array kStates = {"open", "used", "expired", "cancelled"};  // by InvitationState
  if (auto allowed = check_history(node, "tokens"); !allowed) return Fail(allowed.error());
  std::vector<doc::Invite> rows;
  std::vector<RecordPtr> invitations = node.authority().all<records::Invitation>();
  std::ranges::stable_sort(invitations, std::greater(), &records::Record::version);
  std::size_t closed = 0;
  for (const RecordPtr& record : invitations) {
    const auto& terms = record->as<records::Invitation>();
    if (terms.is_direct() || terms.is_binding()) continue;  // these have no token
    const records::InvitationState state = node.registry().state_of(*record, io::wall());
    if (state != records::InvitationState::kOpen && ++closed > kListedClosedTokensMax) continue;
    rows.push_back({.id = records::short_id(record->hash),
                    .state = kStates.at(static_cast<std::size_t>(state)),
                    .admin = signer_name(node.authority(), record->signer),
                    .role = terms.role == Role::kHub ? "hub" : "peer",
                    .name = terms.name,
                    .uses = terms.uses,
                    .redeemed = node.registry().uses_of(record->hash),
                    .ephemeral = terms.is_ephemeral,
                    .replaces = terms.predecessors.empty() ? "" : terms.predecessors.back().text(),
                    .expires = date_or_empty(terms.expiry),
                    .tags = tag_map(terms.tags)});
    rows.back().tenure = tenure_document(terms.tenure);
  }
  std::ranges::stable_sort(rows, {}, &doc::Invite::expires);
  return doc::Invites{std::move(rows)};
}

doc::AdminKey admin_key_row(const node::Node& node, const records::Key& key) {
  const records::Authority::Admin& entry = node.authority().admins().at(key);
  return {.name = signer_name(node.authority(), key),
          .fingerprint = node::AdminKeys::fingerprint(key),
          .node = entry.appointment
                      ? name_of(node, entry.appointment->as<records::Appointment>().holder)
                      : "",
          .state = entry.removal ? "removed" : "active"};
}

Result<doc::AdminKeys, Error> list_admins(const node::Node& node) {
  std::vector<doc::AdminKey> rows;
  for (const auto& [key, entry] : node.authority().admins()) {
    if (!node.authority().uses_shared_secret()) rows.push_back(admin_key_row(node, key));
  }
  std::ranges::stable_sort(rows, {},
                           [](const doc::AdminKey& row) { return std::tie(row.name, row.state); });
  return doc::AdminKeys{std::move(rows)};
}

}  // namespace ginnel::admin

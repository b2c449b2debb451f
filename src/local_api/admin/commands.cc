// The calls that sign with the admin key.

#include "base/join_text.h"
#include "base/problem_ids.h"
#include "base/rfc3339.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "local_api/http/error_document.h"
#include "node/node.h"
#include "node/routing/acl/acl_enforcer.h"
#include "proto/kv/messages.h"

namespace ginnel::admin {
namespace {

std::vector<std::string> to_list(const std::set<std::string>& names) {
  return {names.begin(), names.end()};
}

std::string current_name(node::Node& node, const std::string& peer) {
  const auto id = node.admin().resolve(io::now(), peer);
  return id ? name_of(node, *id) : "";
}

std::ptrdiff_t count_rules_naming(const node::Node& node, const std::string& name) {
  const auto has_name = [&](const acl::Rule& rule) { return rule.has_name(name); };
  const acl::Policy policy = node.access().policy();
  return std::ranges::count_if(policy.network, has_name) +
         std::ranges::count_if(policy.local, has_name);
}

// Returns the token that the node enrolled with if it is still redeemable.
std::optional<doc::OpenToken> open_token_of(const records::Registry& registry, const Id& id) {
  const auto member = registry.find(id);
  if (!member) return {};
  const records::Record& invitation = *member->membership.invitation;
  if (!registry.is_open(invitation, io::wall())) return {};
  return doc::OpenToken{
      .id = records::short_id(invitation.hash),
      .left = member->membership.terms().uses - registry.uses_of(invitation.hash)};
}

std::vector<std::string> admin_keys_of(const node::Node& node, const Id& holder) {
  std::vector<std::string> out;
  for (const auto& [key, entry] : node.authority().admins()) {
    if (entry.removal) continue;
    const auto& appointed = entry.appointment->as<records::Appointment>();
    if (appointed.holder == holder) out.push_back(appointed.name);
  }
  return out;
}

// What the new node will not get, or will take away.
std::vector<std::string> token_warnings(node::Node& node, const doc::InviteRequest& request) {
  if (!request.name.empty() && !request.ephemeral && node.holder_of(request.name))
    return {
        with_command_hint("the name " + request.name + " is in use", hints::kInviteReplacement)};
  if (request.replace.empty()) return {};
  const Id replaced = node.admin().resolve(io::now(), request.replace).value_or(Id());
  std::vector<std::string> out;
  for (const auto& [name, client] : node.clients().all()) {
    if (client.gateway == replaced)
      out.push_back("after the replacement, the WireGuard client " + name + " needs " +
                    command_hint(hints::kMoveWgClient, {name}));
  }
  for (const std::string& name : admin_keys_of(node, replaced))
    out.push_back("the new node does not get the admin key " + name +
                  "; adding another takes the root key");
  return out;
}

std::set<std::string> open_tokens(const node::Node& node,
                                  const std::optional<std::string>& owner = {}) {
  std::set<std::string> tokens;
  for (const records::RecordPtr& record : node.registry().open_invitations(io::wall())) {
    if (!owner || record->as<records::Invitation>().tenure.owner.name == *owner)
      tokens.insert(records::short_id(record->hash));
  }
  return tokens;
}

// The devices and tokens that the owner of a revoked device still has, if any.
std::optional<doc::StillOwned> still_owned(const node::Node& node, const Id& revoked) {
  std::string owner;
  std::map<std::string, std::set<std::string>> devices;  // by owner
  for (const records::Member& member : node.registry().members()) {
    const records::Tenure tenure = node.authority().tenure_of(member.membership.provenance());
    if (member.id == revoked) owner = tenure.owner.name;
    if (member.verdict == records::Verdict::kValid) devices[tenure.owner.name].insert(member.name);
  }
  for (const records::WgClientState& client : records::wg_clients(node.authority())) {
    if (client.id == revoked) owner = client.tenure.owner.name;
    if (!client.is_revoked) devices[client.tenure.owner.name].insert(client.name);
  }
  if (owner.empty()) return {};
  const std::set<std::string> tokens = open_tokens(node, owner);
  if (devices[owner].empty() && tokens.empty()) return {};
  return doc::StillOwned{
      .owner = owner, .devices = to_list(devices[owner]), .tokens = to_list(tokens)};
}

Result<doc::Revoked, Error> revoke_with(node::Node& node, const std::string& peer,
                                        const node::RevokeOptions& options) {
  const records::Authority& authority = node.authority();
  const node::WgClientList clients = node.clients();
  auto others = node.registry().members();
  const auto id = node.admin().revoke(io::now(), peer, options);
  if (!id) return Fail(id.error());
  std::erase_if(others, [&](const records::Member& member) { return member.id == *id; });
  const auto revocation = authority.current<records::Revocation>(*id)->as<records::Revocation>();
  doc::Revoked out{.id = revocation.is_wg_client ? "" : id->text(),
                   .name = revocation.name,
                   .name_retired = node.registry().is_retired(revocation.name) ||
                                   node.registry().is_reserved(revocation.name, io::wall()),
                   .open_token = open_token_of(node.registry(), *id),
                   .unconfirmed = lost_members(others, node.registry())};
  for (const auto& [hub, membership] : authority.hubs()) {
    if (id->is_hub()) out.hubs.push_back(authority.name_of(membership));
  }
  const auto is_lost = [&](const Id& other) {
    const auto member = node.registry().find(other);
    return other == *id || (member && member->verdict != records::Verdict::kValid);
  };
  for (const auto& [name, client] : clients.all()) {
    if (is_lost(client.gateway)) out.wg_clients.push_back(name);
  }
  out.admin_keys = admin_keys_of(node, *id);
  out.still_owned = still_owned(node, *id);
  return out;
}

// Revoking the only voter would leave nobody to hand the election over, so it is demoted first.
// Fails with kWouldBlock until that has happened.
Result<void, Error> hand_over_election(node::Node& node, const std::string& hub) {
  const Instant now = io::now();
  const auto master = node.election_manager().master(now);
  const auto demotion = node.election_manager().plan_conf_change(now, hub, false);
  if (!demotion || !master->is_present || demotion->id == node.self().id ||
      std::ranges::count(master->members, true, &raft::Member::is_voter) > 2 ||
      std::ranges::none_of(master->members, [&](const raft::Member& member) {
        return member.id == demotion->id && member.is_voter;
      }))
    return {};
  const records::RecordPtr vote = node.authority().current<records::Vote>(demotion->id);
  if (!vote || vote->as<records::Vote>().participates) {
    if (auto done = node.admin().set_vote(now, hub, false); !done) return Fail(done.error());
  }
  const std::string name = name_of(node, demotion->id);
  return Fail(Error{Errc::kWouldBlock,
                    "cannot retire " + name + ": no hub has taken over its vote",
                    hints::kHandOverVote,
                    {name}});
}

// The unconfirmed peers that have a lease from `hub`.
std::vector<std::string> stranded_names(const records::Registry& registry, const Id& hub) {
  const auto is_from_hub = [&](const records::Membership& lease) {
    return lease.provenance().issuer == hub;
  };
  std::vector<std::string> out;
  for (const records::Member& member : registry.members()) {
    if (member.verdict == records::Verdict::kUnconfirmed && !member.id.is_hub() &&
        std::ranges::any_of(registry.leases_of(member.membership), is_from_hub))
      out.push_back(member.name);
  }
  return out;
}

Result<doc::Revoked, Error> retire_hub(node::Node& node, const doc::RetireRequest& request,
                                       const Id& hub) {
  // A revoked or unconfirmed hub may have enrolled a thief's nodes.
  const bool is_distrusted = !node.authority().is_hub(hub);
  if (is_distrusted) {
    const std::string stranded = join_text(stranded_names(node.registry(), hub), ", ");
    if (stranded.empty()) return revoke_with(node, request.peer, {.is_unlisted = true});
    if (!request.yes)
      return Fail(
          Error{Errc::kUsage,
                "retiring " + request.peer + " would admit these unconfirmed nodes: " + stranded,
                hints::kRevokeStrangersAndConfirm});
  }
  if (auto checked = node.admin().check_retirement(hub); !checked) return Fail(checked.error());
  if (auto done = hand_over_election(node, request.peer); !done) return Fail(done.error());
  return revoke_with(node, request.peer, {.is_unlisted = is_distrusted, .is_retirement = true});
}

// The members that an offboarding, or the cancellation of a token with its nodes, would revoke.
std::vector<Id> members_covered_by(const node::Node& node,
                                   const doc::RevocationPlanRequest& request) {
  std::vector<Id> out;
  for (const records::Member& member : node.registry().members()) {
    const records::Provenance from = member.membership.provenance();
    const bool is_covered = request.owner.empty()
                                ? records::short_id(from.invitation) == request.token
                                : node.authority().tenure_of(from).owner.name == request.owner;
    // Both calls refuse to revoke a hub or this node, and explain that themselves.
    if (is_covered && (member.id == node.self().id || node.authority().is_hub(member.id)))
      return {};
    if (is_covered && member.verdict <= records::Verdict::kUnconfirmed) out.push_back(member.id);
  }
  return out;
}

doc::RevocationPlan::Target describe_target(node::Node& node, const Id& id, bool is_retirement) {
  const records::Authority& authority = node.authority();
  doc::RevocationPlan::Target out{.id = id.text(), .name = name_of(node, id)};
  if (is_retirement && id.is_hub() && !authority.is_hub(id))
    out.admitted = stranded_names(node.registry(), id);
  if (authority.is_revoked(id)) return out;
  out.hub = id.is_hub();
  const records::RecordPtr vote = authority.current<records::Vote>(id);
  out.witness = !id.is_hub() && vote && vote->as<records::Vote>().participates;
  if (const auto* key = authority.admin_key_of(id)) out.admin_key = key->name;
  out.store = !node.admin().check_retirement(id);
  for (const auto& [name, client] : node.clients().all()) {
    if (client.gateway == id) out.wg_clients.push_back(name);
  }
  if (const records::RecordPtr record = authority.current<records::Routes>(id)) {
    for (const Prefix& range : record->as<records::Routes>().advertisement.routes)
      out.routes.push_back(range.text());
  }
  return out;
}

doc::NodeAttributes attributes_of(const node::Node& node, const Id& id) {
  const records::Authority& authority = node.authority();
  const std::string name = name_of(node, id);
  doc::NodeAttributes out{.name = name};
  if (const auto member = node.registry().find(id)) {
    out.id = id.text();
    out.tags = tag_map(authority.tags_of(member->membership));
    out.tenure = tenure_document(authority.tenure_of(member->membership.provenance()));
    return out;
  }
  for (const records::WgClientState& client : records::wg_clients(authority)) {
    if (client.id != id) continue;
    out.tags = tag_map(client.tags);
    out.tenure = tenure_document(client.tenure);
  }
  return out;
}

}  // namespace

Result<doc::NewToken, Error> invite(node::Node& node, const doc::InviteRequest& request) {
  const auto tenure = parse_tenure(request.tenure);
  if (!tenure) return Fail(tenure.error());
  if (request.ttl < 0s) return Fail(Error{Errc::kUsage, "cannot invite: the ttl is negative", ""});
  const std::optional<Address> address = Address::parse(request.address);
  if (!address && !request.address.empty())
    return Fail(Error{Errc::kUsage, "cannot invite: " + request.address + " is not an IP address",
                      hints::kCheckInviteOptions});
  const node::InviteOptions options{
      .role = request.hub ? Role::kHub : Role::kPeer,
      .ttl = std::chrono::duration_cast<std::chrono::seconds>(request.ttl),
      .uses = request.uses,
      .tags = wire::to_tags(request.tags),
      .name = request.name,
      .ipv4 = address,
      .is_ephemeral = request.ephemeral,
      .replace = request.replace,
      .tenure = *tenure};
  const auto token = node.admin().invite(io::now(), options);
  if (!token) return Fail(token.error());
  const auto parsed = wire::parse_token(*token);
  if (!parsed)
    return Fail(Error{Errc::kUsage, "cannot invite: the token is too long", "use fewer tags"});
  return doc::NewToken{.token = *token,
                       .expires = rfc3339(records::to_wall(parsed->expiry_seconds)),
                       .warnings = token_warnings(node, request)};
}

Result<doc::CancelledInvite, Error> cancel_invite(node::Node& node,
                                                  const doc::CancelInviteRequest& request) {
  std::string id = request.id;
  // A program that has created a token does not know its id.
  if (const auto token = wire::parse_token(request.token)) {
    const auto list = records::parse_records(token->records);
    if (!list.empty()) id = records::short_id(list.back()->hash);
  }
  const auto before = node.registry().members();
  const auto done = node.admin().cancel_invite(io::now(), id, request.revoke_nodes);
  if (!done) return Fail(done.error());
  return doc::CancelledInvite{.id = id, .revoked = lost_members(before, node.registry())};
}

Result<doc::RevocationPlan, Error> plan_revocation(node::Node& node,
                                                   const doc::RevocationPlanRequest& request) {
  auto ids = node.admin().plan_revocations(io::now(), request.peers, request.retire);
  if (!ids) return Fail(ids.error());
  if (request.peers.empty()) ids = members_covered_by(node, request);
  doc::RevocationPlan out;
  for (const Id& id : *ids) out.targets.push_back(describe_target(node, id, request.retire));
  const auto is_hub = [&](const Id& id) { return node.authority().is_hub(id); };
  if (!request.retire && std::ranges::any_of(*ids, is_hub))
    out.unconfirmed = node.admin().dependents_of(io::now(), *ids);
  return out;
}

Result<doc::Revoked, Error> revoke(node::Node& node, const doc::RevokeRequest& request) {
  node::RevokeOptions options;
  for (const std::string& text : request.also_revoked) {
    const auto id = Id::parse(text);
    if (!id) return Fail(local_api::malformed_request_error());
    options.also_revoked.push_back(*id);
  }
  return revoke_with(node, request.peer, options);
}

Result<doc::Offboarded, Error> offboard(node::Node& node, const doc::OffboardRequest& request) {
  const records::Registry& registry = node.registry();
  const std::string& owner = request.owner;
  const auto members = registry.members();
  std::set<Id> clients;
  for (const records::WgClientState& entry : records::wg_clients(node.authority())) {
    if (!entry.is_revoked && !entry.is_orphaned) clients.insert(entry.id);
  }
  std::set<std::string> tokens = open_tokens(node);
  std::set<std::string> other_tokens;
  // After kConflict the revocations are signed, and only a successful call awaits their delivery.
  const auto done = node.admin().offboard(io::now(), owner);
  if (!done && done.error().code != Errc::kConflict) return Fail(done.error());

  for (const std::string& id : open_tokens(node)) tokens.erase(id);
  for (const records::Member& member : members) {
    if (node.authority().tenure_of(member.membership.provenance()).owner.name != owner) continue;
    if (const auto token = open_token_of(registry, member.id)) other_tokens.insert(token->id);
  }
  std::set<std::string> lost_clients;
  for (const records::WgClientState& entry : records::wg_clients(node.authority())) {
    if ((entry.is_revoked || entry.is_orphaned) && clients.contains(entry.id))
      lost_clients.insert(entry.name);
  }
  return doc::Offboarded{
      .owner = owner,
      .incomplete = done ? "" : done.error().text + "; " + command_hint(done.error()),
      .nodes = lost_members(members, registry),
      .wg_clients = to_list(lost_clients),
      .tokens = to_list(tokens),
      .open_tokens = to_list(other_tokens)};
}

Result<doc::Revoked, Error> retire(node::Node& node, const doc::RetireRequest& request) {
  const auto id = node.admin().resolve(io::now(), request.peer);
  if (id && id->is_hub()) return retire_hub(node, request, *id);
  // Any token holder could take a free name, and with it what local rules allow.
  const bool is_in_rules = count_rules_naming(node, current_name(node, request.peer)) > 0;
  return revoke_with(node, request.peer, {.retires_name = is_in_rules, .is_unlisted = true});
}

Result<doc::Nodes, Error> readmit(node::Node& node, const doc::PeerRequest& request) {
  const auto id = node.admin().readmit(io::now(), request.peer);
  if (!id) return Fail(id.error());
  return doc::Nodes{.nodes = {member_row(node, *node.registry().find(*id))}};
}

// Validates both changes before it signs either.
Result<doc::NodeAttributes, Error> tag(node::Node& node, const doc::TagRequest& request) {
  const auto& [peer, set, del, tenure_change] = request;
  const auto tenure = parse_tenure(tenure_change);
  if (!tenure) return Fail(tenure.error());
  const auto ownership = node.admin().plan_ownership(io::now(), peer, *tenure);
  if (!ownership) return Fail(ownership.error());
  if (tenure->empty() || !set.empty() || !del.empty()) {
    if (auto done = node.admin().tag(io::now(), peer, set, del); !done) return Fail(done.error());
  }
  if (!tenure->empty()) {
    if (auto done = node.admin().set_ownership(io::now(), *ownership); !done)
      return Fail(done.error());
  }
  return attributes_of(node, ownership->id);
}

Result<doc::Renamed, Error> rename(node::Node& node, const doc::RenameRequest& request) {
  const std::string former = current_name(node, request.peer), name = request.name;
  const auto id = node.admin().rename(io::now(), request.peer, name);
  if (!id) return Fail(id.error());
  return doc::Renamed{.id = id->text(),
                      .former = former,
                      .name = name,
                      .rules = count_rules_naming(node, former),
                      .in_policy = node.registry().is_reserved(former, io::wall())};
}

Result<void, Error> recover_election(node::Node& node, const doc::RecoverRequest& request) {
  if (request.slot && *request.slot >= raft::kMembersMax)
    return Fail(local_api::malformed_request_error());
  return node.admin().recover_election(io::now(), request.peer, request.slot);
}

Result<doc::StorePlan, Error> plan_store_move(node::Node& node,
                                              const doc::StoreMoveRequest& request) {
  const auto plan = node.admin().plan_store_move(io::now(), request.to);
  if (!plan) return Fail(plan.error());
  // A restored hub may have missed a move, and would replace the store that is running.
  if (!node.replication().is_up_to_date() && !request.force)
    return Fail(Error{Errc::kHubUnreachable,
                      "no other node has confirmed where the key-value store is",
                      hints::kWaitOrForce});
  return doc::StorePlan{.plan = kv::plan_text(*plan),
                        .from = name_of(node, plan->current),
                        .to = name_of(node, *plan->successor)};
}

// Withdraws the announcement of a successor that has not started.
Result<void, Error> abort_store_move(node::Node& node, const doc::StorePlan& request) {
  const auto plan = kv::parse_plan(request.plan);
  if (!plan || plan != node.authority().store_location())
    return Fail(local_api::malformed_request_error());
  return node.admin().stop_store(io::now(), {plan->current});
}

Result<void, Error> stop_store(node::Node& node, const doc::StorePlan& request) {
  const auto plan = kv::parse_plan(request.plan);
  if (!plan) return Fail(local_api::malformed_request_error());
  return node.admin().stop_store(io::now(), *plan);
}

Result<void, Error> start_store(node::Node& node, const doc::StorePlan& request) {
  const auto plan = kv::parse_plan(request.plan);
  if (!plan) return Fail(local_api::malformed_request_error());
  return node.admin().start_store(io::now(), *plan);
}

Result<doc::StoreMessage, Error> sign_fence_reset(node::Node& node,
                                                  const doc::FenceResetRequest& request) {
  if (auto allowed = node.admin_signer().check("reset a fencing token"); !allowed)
    return Fail(allowed.error());
  kv::ResetFence reset{request.key, request.fence, request.revision};
  if (auto valid = kv::validate(reset); !valid) return Fail(valid.error());
  reset.signature = node.admin_signer().sign_bytes(reset.signing_input());
  const auto location = node.authority().store_location().value_or(records::StoreLocation());
  const ByteVector bytes = kv::encode(kv::Request{location.current, std::move(reset)});
  return doc::StoreMessage{.data = {std::string(as_string_view(bytes))}};
}

Result<node::TenureOptions, Error> parse_tenure(const doc::TenureChange& change) {
  node::TenureOptions out{.owner = change.owner};
  if (!change.end) return out;
  const auto date = parse_rfc3339(*change.end);
  if (!date && change.end != "never") return Fail(local_api::malformed_request_error());
  // A date before 1970 must not come to mean never.
  out.end = date ? std::max<std::uint64_t>(records::to_seconds(*date), 1) : 0;
  return out;
}

}  // namespace ginnel::admin

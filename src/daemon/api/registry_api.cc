#include "daemon/api/registry_api.h"

#include <algorithm>

#include "base/rfc3339.h"
#include "daemon/daemon.h"
#include "daemon/version.h"
#include "io/clock.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/documents.h"
#include "runtime/status/peers.h"
#include "runtime/store/key_file.h"

namespace ginnel::daemon {
namespace {

using nlohmann::json;

json date_or_null(std::uint64_t seconds) {
  if (seconds == 0) return {};
  return rfc3339(Wall{} + std::chrono::seconds(seconds));
}

std::string tag_to_hex(const wire::InviteTag& tag) { return to_hex(std::as_bytes(std::span(tag))); }

json tags_json(const std::vector<wire::Tag>& tags) {
  json out = json::object();
  for (const wire::Tag& tag : tags) out[tag.key] = tag.value;
  return out;
}

const char* token_state(const node::TokenSummary& entry, Wall now) {
  if (entry.canceled) return "cancelled";
  if (Wall{} + std::chrono::seconds(entry.terms->expiry_seconds) <= now) return "expired";
  return entry.redeemed >= entry.terms->uses ? "used" : "open";
}

std::string member_name(const node::Node& node, const Id& id) {
  const node::MemberEntry* entry = node.hub().members().find(id);
  const std::string name = entry ? entry->name : lookup_peer(node, id).name;
  return name.empty() ? id.text() : name;
}

json wg_client_json(node::Node& node, const node::KnownWgClient& client) {
  const node::Session* tunnel = node.wg_clients().find_name(client.name);
  const bool is_online = tunnel ? node::WgClientManager::is_online(io::now(), *tunnel)
                                : client.is_online && node.hub().is_registered(client.via);
  const char* state = node.hub().is_cut_off(client.creator) ? "cut-off"
                      : is_online                           ? "online"
                                                            : "offline";
  json out{{"name", client.name},
           {"address", client.addresses.front().text()},
           {"state", state},
           {"role", "wg-client"},
           {"tags", tags_json(node.access().overrides().tags_of(client))},
           {"since", date_or_null(client.created_seconds)},
           {"let_in_by", member_name(node, client.via)},
           {"creator", client.is_exported() ? json(member_name(node, client.creator)) : json()},
           {"last_seen", is_online ? json(rfc3339(io::wall())) : json()},
           {"ephemeral", false},
           {"kept", false}};
  for (const char* key : {"id", "until", "serial", "token", "revoked", "revoked_by", "version"})
    out[key] = nullptr;
  return out;
}

// The registry covers earlier runs of this hub, and `info` what the other hubs have reported.
json last_seen_json(const node::MemberEntry& entry, const std::optional<PeerInfo>& info) {
  if (!info || !info->last_seen) return date_or_null(entry.last_seen_seconds);
  const Wall reported = Wall{} + info->last_seen->time_since_epoch();
  return date_or_null(std::max(entry.last_seen_seconds, wire::unix_seconds(reported)));
}

// Adds the nodes and WireGuard clients that lose access together with `revoked`.
void add_dependents(json& out, const node::Node& node, const Id& revoked,
                    const node::WgClientList& clients) {
  std::set<Id> lost{revoked};
  out["cut_off"] = out["wg_clients"] = json::array();
  for (const Id& id : node.hub().dependents_of(revoked)) {
    lost.insert(id);
    out["cut_off"].push_back(member_name(node, id));
  }
  for (const auto& [name, client] : clients.all()) {
    if (lost.contains(client.via) || lost.contains(client.creator))
      out["wg_clients"].push_back(name);
  }
}

}  // namespace

bool RegistryApi::handle_request(const local_api::Request& request, const json& body,
                                 const local_api::Responder& responder) {
  const std::string call = request.method + " " + request.target;
  const auto respond = [&](const ApiResult& result) {
    if (result) {
      responder.ok(dump(*result));
    } else {
      responder.fail(result.error());
    }
    return true;
  };
  const auto commit = [&](const ApiResult& result) {
    if (!result) return respond(result);
    const auto saved = daemon_.flush_state();
    return saved ? respond(result) : respond(Fail(saved.error()));
  };
  if (call == "GET /v1/nodes") return respond(nodes());
  if (call == "POST /v1/nodes/keep") return commit(keep(body));
  if (call == "POST /v1/nodes/rm") return commit(remove(body));
  if (call == "POST /v1/nodes/readmit") return commit(readmit(body));
  if (call == "POST /v1/invite") return commit(invite(body));
  if (call == "GET /v1/invites") return respond(invites());
  if (call == "POST /v1/invite/cancel") return commit(cancel(body));
  if (call == "POST /v1/revoke") return commit(revoke(body));
  if (call == "POST /v1/key/network") return respond(import_network_key());
  return false;
}

// Returns null for the network key's tag, and the tag in hex if the hub is no longer known.
json RegistryApi::hub_name(const wire::HubTag& hub) const {
  if (hub == wire::HubTag{}) return {};
  const node::Node& node = daemon_.node();
  if (wire::hub_tag(node.self().id) == hub) return node.self().name;
  for (const auto& [id, entry] : node.hub().members().entries()) {
    if (id.is_hub() && wire::hub_tag(id) == hub && !entry.name.empty()) return entry.name;
  }
  return tag_to_hex(hub);
}

json RegistryApi::node_json(const Id& id, const node::MemberEntry& entry) const {
  const auto info = daemon_.node().status().peer_info(io::now(), id);
  const bool is_self = id == daemon_.node().self().id;
  const bool is_online = is_self || (info && info->state == PeerState::kOnline);
  const bool has_expired = Wall{} + std::chrono::seconds(entry.until_seconds) <= io::wall();
  const bool has_left = entry.revoked_seconds != 0 && entry.revoked_by == wire::hub_tag(id);
  const char* state = has_left                              ? "left"
                      : entry.revoked_seconds != 0          ? "revoked"
                      : daemon_.node().hub().is_cut_off(id) ? "cut-off"
                      : is_online                           ? "online"
                      : has_expired                         ? "expired"
                                                            : "offline";
  return {
      {"id", entry.is_wg_client ? json() : json(id.text())},
      {"name", text_or_null(entry.name)},
      {"address", entry.ipv4 ? json(entry.ipv4->text()) : json()},
      {"state", state},
      {"role", entry.is_wg_client ? "wg-client"
               : id.is_hub()      ? "hub"
                                  : "peer"},
      {"tags", tags_json(daemon_.node().access().overrides().tags_of(id))},
      {"since", date_or_null(entry.since_seconds)},
      {"until", date_or_null(entry.until_seconds)},
      {"last_seen", is_online ? json(rfc3339(io::wall())) : last_seen_json(entry, info)},
      {"version", text_or_null(is_self ? std::string(kVersion) : entry.software_version)},
      {"ephemeral", entry.is_ephemeral},
      {"serial", entry.serial},
      {"token", entry.token == wire::InviteTag{} ? json() : json(tag_to_hex(entry.token))},
      {"let_in_by", hub_name(entry.enrolled_by)},
      {"creator", nullptr},
      {"kept", entry.confirmed},
      {"revoked", date_or_null(entry.revoked_seconds)},
      {"revoked_by", entry.revoked_seconds == 0 || has_left ? json() : hub_name(entry.revoked_by)}};
}

RegistryApi::ApiResult RegistryApi::nodes() const {
  const node::Node& node = daemon_.node();
  if (!node.is_hub()) {
    return Fail(Error{Errc::kNotAHub, "this node is not a hub and has no node registry",
                      "run `ginnel nodes` on a hub, or `ginnel peers` to list known peers"});
  }
  json rows = json::array();
  for (const auto& [id, entry] : node.hub().members().entries()) {
    if (!entry.is_removed) rows.push_back(node_json(id, entry));
  }
  for (const auto& [name, client] : node.clients().all())
    rows.push_back(wg_client_json(daemon_.node(), client));
  std::ranges::sort(rows.get_ref<json::array_t&>(), {}, [](const json& row) {
    return std::pair(string_at(row, "name"), string_at(row, "since"));
  });
  return json{{"v", 1}, {"nodes", std::move(rows)}};
}

RegistryApi::ApiResult RegistryApi::keep(const json& body) {
  const auto confirmed = daemon_.node().hub().confirm(io::now(), string_at(body, "peer"));
  if (!confirmed) return Fail(confirmed.error());
  json rows = json::array();
  for (const Id& id : *confirmed)
    rows.push_back(node_json(id, *daemon_.node().hub().members().find(id)));
  return json{{"v", 1}, {"nodes", std::move(rows)}};
}

RegistryApi::ApiResult RegistryApi::remove(const json& body) {
  node::Node& node = daemon_.node();
  const std::string peer = string_at(body, "peer");
  const auto known = node.hub().resolve_member(peer);
  const std::string name = known ? member_name(node, *known) : peer;
  // Any token holder could otherwise take the name, and with it what the rules allow.
  const auto has_name = [&](const acl::Rule& rule) { return rule.has_name(name); };
  const acl::Policy policy = node.access().policy();
  const bool is_in_rules =
      std::ranges::any_of(policy.network, has_name) || std::ranges::any_of(policy.local, has_name);
  const node::WgClientList clients = node.clients();
  const auto id = node.hub().remove(io::now(), peer, is_in_rules);
  if (!id) return Fail(id.error());
  json out{{"v", 1},
           {"id", id->text()},
           {"name", name},
           {"name_retired", node.hub().is_name_retired(name)}};
  add_dependents(out, node, *id, clients);
  return out;
}

RegistryApi::ApiResult RegistryApi::readmit(const json& body) {
  node::HubServer& hub = daemon_.node().hub();
  const auto id = hub.readmit(io::now(), string_at(body, "peer"));
  if (!id) return Fail(id.error());
  return json{{"v", 1}, {"nodes", json::array({node_json(*id, *hub.members().find(*id))})}};
}

RegistryApi::ApiResult RegistryApi::invite(const json& body) {
  node::InviteOptions options;
  if (body.value("hub", false)) options.role = Role::kHub;
  options.ttl = std::chrono::duration_cast<std::chrono::seconds>(seconds_at(body, "ttl", 1h));
  options.uses = body.value("uses", 1u);
  options.name = string_at(body, "name");
  options.with_network_key = body.value("network_key", false);
  options.is_ephemeral = body.value("ephemeral", false);
  options.replace = string_at(body, "replace");
  if (const auto tags = body.find("tags"); tags != body.end() && tags->is_object()) {
    for (const auto& [key, value] : tags->items()) {
      if (value.is_string()) options.tags.push_back({key, value.get<std::string>()});
    }
  }
  const auto token = daemon_.node().hub().invite(io::now(), options);
  if (!token) return Fail(token.error());
  const auto expires = std::chrono::system_clock::now() + options.ttl;
  return json{{"v", 1}, {"token", *token}, {"expires", rfc3339(expires)}};
}

RegistryApi::ApiResult RegistryApi::invites() const {
  const node::Node& node = daemon_.node();
  if (!node.is_hub()) {
    return Fail(Error{Errc::kNotAHub, "this node is not a hub and does not issue tokens",
                      "run `ginnel invite --list` on a hub (see `ginnel hubs`)"});
  }
  json rows = json::array();
  for (const node::TokenSummary& entry : node.hub().tokens().list()) {
    rows.push_back({{"id", tag_to_hex(entry.tag)},
                    {"state", token_state(entry, io::wall())},
                    {"role", entry.terms->role == Role::kHub ? "hub" : "peer"},
                    {"name", text_or_null(entry.terms->name)},
                    {"uses", entry.terms->uses},
                    {"redeemed", entry.redeemed},
                    {"network_key", entry.terms->grants_network_key},
                    {"ephemeral", entry.terms->is_ephemeral},
                    {"replaces", entry.terms->predecessors.empty()
                                     ? json()
                                     : json(entry.terms->predecessors.back().text())},
                    {"expires", date_or_null(entry.terms->expiry_seconds)},
                    {"tags", tags_json(entry.terms->tags)}});
  }
  return json{{"v", 1}, {"invites", sorted_by(std::move(rows), "expires")}};
}

// Loads the key that `ginnel key import` wrote to the state directory.
RegistryApi::ApiResult RegistryApi::import_network_key() {
  auto key = store::load_key<crypto::NetworkSecret>(daemon_.store(), "network.key");
  if (!key) return Fail(key.error());
  if (!*key) {
    return Fail(Error{Errc::kFile, "no network key in the state directory",
                      "ginnel key import --network FILE"});
  }
  const auto held = daemon_.node().certificate().import_network_key(io::now(), std::move(**key));
  if (!held) return Fail(held.error());
  return json{{"v", 1}};
}

RegistryApi::ApiResult RegistryApi::cancel(const json& body) {
  const std::string id = string_at(body, "id");
  if (auto done = daemon_.node().hub().cancel_invite(io::now(), id); !done)
    return Fail(done.error());
  return json{{"v", 1}, {"id", id}};
}

// Returns the token that the node enrolled with if it is still redeemable, otherwise null.
json RegistryApi::redeemable_token_json(const node::MemberEntry& entry) const {
  if (entry.token == wire::InviteTag{}) return {};
  for (const node::TokenSummary& token : daemon_.node().hub().tokens().list()) {
    if (token.tag != entry.token || token_state(token, io::wall()) != std::string_view("open"))
      continue;
    return {{"id", tag_to_hex(token.tag)}, {"left", token.terms->uses - token.redeemed}};
  }
  return {};
}

RegistryApi::ApiResult RegistryApi::revoke_at_hub(const std::string& peer, bool lift) {
  node::HubServer& hub = daemon_.node().hub();
  const node::WgClientList clients = daemon_.node().clients();
  const auto id = hub.revoke(io::now(), peer, lift);
  if (!id) return Fail(id.error());
  const node::MemberEntry* entry = hub.members().find(*id);
  json out{{"v", 1},
           {"id", entry && entry->is_wg_client ? json() : json(id->text())},
           {"name", entry ? entry->name : ""},
           {"open_token", entry ? redeemable_token_json(*entry) : json()},
           {"held_network_key", hub.has_held_network_key(*id)}};
  add_dependents(out, daemon_.node(), *id, clients);
  return out;
}

RegistryApi::ApiResult RegistryApi::revoke(const json& body) {
  const std::string peer = string_at(body, "peer");
  if (daemon_.revoke_wg_client(peer)) return json{{"v", 1}, {"id", nullptr}, {"name", peer}};
  return revoke_at_hub(peer, body.value("lift", false));
}

}  // namespace ginnel::daemon

#include "daemon/register_api.h"

#include <algorithm>

#include "base/rfc3339.h"
#include "daemon/daemon.h"
#include "daemon/documents.h"
#include "io/clock.h"
#include "runtime/control/document.h"
#include "runtime/identity_store/key_file.h"

namespace ginnel::runtime {
namespace {

using nlohmann::json;

json date_or_null(std::uint64_t seconds) {
  if (seconds == 0) return {};
  return rfc3339(Wall{} + std::chrono::seconds(seconds));
}

std::string hex_of(const control::InviteTag& tag) { return to_hex(std::as_bytes(std::span(tag))); }

json tags_json(const std::vector<control::Tag>& tags) {
  json out = json::object();
  for (const control::Tag& tag : tags) out[tag.key] = tag.value;
  return out;
}

const char* state_of(const node::TokenRow& row, Wall now) {
  if (row.withdrawn) return "cancelled";
  if (Wall{} + std::chrono::seconds(row.terms->expiry_seconds) <= now) return "expired";
  return row.redeemed >= row.terms->uses ? "used" : "open";
}

json guest_json(const node::Node& node, const PeerInfo& guest) {
  json out{{"name", guest.name},
           {"address", guest.addresses.empty() ? json() : json(guest.addresses.front())},
           {"state", guest.state == PeerState::kOnline ? "online" : "offline"},
           {"role", "guest"},
           {"let_in_by", guest.path.via.empty() ? node.self().name : guest.path.via},
           {"kept", false}};
  for (const char* key : {"id", "since", "until", "serial", "token", "revoked", "revoked_by"}) {
    out[key] = nullptr;
  }
  return out;
}

}  // namespace

bool RegisterApi::answer(const control_api::Request& request, const json& body,
                         const control_api::Responder& responder) {
  const std::string what = request.method + " " + request.target;
  const auto respond = [&](const Answer& result) {
    if (result) {
      responder.ok(dump(*result));
    } else {
      responder.fail(result.error());
    }
    return true;
  };
  if (what == "GET /v1/nodes") return respond(nodes());
  if (what == "POST /v1/nodes/keep") return respond(keep(body));
  if (what == "POST /v1/invite") return respond(invite(body));
  if (what == "GET /v1/invites") return respond(invites());
  if (what == "POST /v1/invite/cancel") return respond(cancel(body));
  if (what == "POST /v1/revoke") return respond(revoke(body));
  if (what == "POST /v1/key/network") return respond(take_network_key());
  return false;
}

// The name of the hub with this tag. null: the tag is the network key's. If the hub is no longer
// known, the tag itself is returned.
json RegisterApi::name_of_hub(const control::HubTag& hub) const {
  if (hub == control::HubTag{}) return {};
  const node::Node& node = daemon_.node();
  if (control::hub_tag(node.self().id) == hub) return node.self().name;
  for (const auto& [id, row] : node.hub().issued().rows()) {
    if (id.is_hub() && control::hub_tag(id) == hub && !row.name.empty()) return row.name;
  }
  return hex_of(hub);
}

json RegisterApi::node_json(const Id& id, const node::IssuedRow& row) const {
  const auto info = daemon_.node().look().peer_info(io::now(), id);
  const bool is_self = id == daemon_.node().self().id;
  const bool is_online = is_self || (info && info->state == PeerState::kOnline);
  const bool has_ended = Wall{} + std::chrono::seconds(row.until_seconds) <= io::wall();
  const bool has_left = row.revoked_seconds != 0 && row.revoked_by == control::hub_tag(id);
  const char* state = has_left                   ? "left"
                      : row.revoked_seconds != 0 ? "revoked"
                      : is_online                ? "online"
                      : has_ended                ? "expired"
                                                 : "offline";
  return {
      {"id", id.text()},
      {"name", text_or_null(row.name)},
      {"address", row.ipv4 ? json(row.ipv4->text()) : json()},
      {"state", state},
      {"role", id.is_hub() ? "hub" : "peer"},
      {"tags", tags_json(daemon_.node().access().amender().tags_of(id))},
      {"since", date_or_null(row.since_seconds)},
      {"until", date_or_null(row.until_seconds)},
      {"serial", row.serial},
      {"token", row.token == control::InviteTag{} ? json() : json(hex_of(row.token))},
      {"let_in_by", name_of_hub(row.let_in_by)},
      {"kept", row.confirmed},
      {"revoked", date_or_null(row.revoked_seconds)},
      {"revoked_by", row.revoked_seconds == 0 || has_left ? json() : name_of_hub(row.revoked_by)}};
}

RegisterApi::Answer RegisterApi::nodes() const {
  const node::Node& node = daemon_.node();
  if (!node.is_hub()) {
    return Fail(Error{Errc::kNotAHub, "this node is no hub: it has no register of the nodes",
                      "run `ginnel nodes` on a hub; `ginnel peers` lists who is known here"});
  }
  json rows = json::array();
  for (const auto& [id, row] : node.hub().issued().rows()) rows.push_back(node_json(id, row));
  for (const PeerInfo& peer : node.look().status(io::now()).peers) {
    if (peer.id.is_nil() && node.guests().find(peer.name)) rows.push_back(guest_json(node, peer));
  }
  return json{{"v", 1}, {"nodes", std::move(rows)}};
}

RegisterApi::Answer RegisterApi::keep(const json& body) {
  const auto kept = daemon_.node().hub().confirm(io::now(), text_at(body, "peer"));
  if (!kept) return Fail(kept.error());
  json rows = json::array();
  for (const Id& id : *kept) rows.push_back(node_json(id, *daemon_.node().hub().issued().find(id)));
  return json{{"v", 1}, {"nodes", std::move(rows)}};
}

RegisterApi::Answer RegisterApi::invite(const json& body) {
  node::InviteOptions options;
  if (body.value("hub", false)) options.role = Role::kHub;
  options.ttl = std::chrono::duration_cast<std::chrono::seconds>(seconds_at(body, "ttl", 1h));
  options.uses = body.value("uses", 1u);
  options.name = text_at(body, "name");
  options.with_network_key = body.value("network_key", false);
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

RegisterApi::Answer RegisterApi::invites() const {
  const node::Node& node = daemon_.node();
  if (!node.is_hub()) {
    return Fail(Error{Errc::kNotAHub, "this node is no hub: it has made no tokens",
                      "run `ginnel invite --list` on a hub; `ginnel hubs` lists them"});
  }
  json rows = json::array();
  for (const node::TokenRow& row : node.hub().tokens().list()) {
    rows.push_back({{"id", hex_of(row.tag)},
                    {"state", state_of(row, io::wall())},
                    {"role", row.terms->role == Role::kHub ? "hub" : "peer"},
                    {"name", text_or_null(row.terms->name)},
                    {"uses", row.terms->uses},
                    {"redeemed", row.redeemed},
                    {"network_key", row.terms->brings_network_key},
                    {"expires", date_or_null(row.terms->expiry_seconds)},
                    {"tags", tags_json(row.terms->tags)}});
  }
  return json{{"v", 1}, {"invites", std::move(rows)}};
}

// `ginnel key import` has stored the key in this node's folder.
RegisterApi::Answer RegisterApi::take_network_key() {
  auto key = identity::load_key<crypto::NetworkSecret>(daemon_.store(), "network.key");
  if (!key) return Fail(key.error());
  if (!*key) {
    return Fail(Error{Errc::kFile, "there is no network key in this node's folder",
                      "ginnel key import --network F"});
  }
  const auto held = daemon_.node().certificate().hold_network_key(io::now(), std::move(**key));
  if (!held) return Fail(held.error());
  return json{{"v", 1}};
}

RegisterApi::Answer RegisterApi::cancel(const json& body) {
  const std::string id = text_at(body, "id");
  if (auto done = daemon_.node().hub().cancel_invite(io::now(), id); !done)
    return Fail(done.error());
  return json{{"v", 1}, {"id", id}};
}

// The token with which this node joined, if others can still join with it. null: they cannot.
json RegisterApi::open_token_of(const node::IssuedRow& row) const {
  if (row.token == control::InviteTag{}) return {};
  for (const node::TokenRow& token : daemon_.node().hub().tokens().list()) {
    if (token.tag != row.token || state_of(token, io::wall()) != std::string_view("open")) continue;
    return {{"id", hex_of(token.tag)}, {"left", token.terms->uses - token.redeemed}};
  }
  return {};
}

RegisterApi::Answer RegisterApi::revoke(const json& body) {
  const std::string peer = text_at(body, "peer");
  // A stock WireGuard peer belongs to this node only, so no other node has to shut it out.
  const auto was_stock = daemon_.shut_out(peer);
  if (!was_stock) return Fail(was_stock.error());
  if (*was_stock) return json{{"v", 1}, {"id", nullptr}, {"name", peer}};
  const auto id = daemon_.node().hub().revoke(io::now(), peer, body.value("lift", false));
  if (!id) return Fail(id.error());
  const node::IssuedRow* row = daemon_.node().hub().issued().find(*id);
  return json{{"v", 1},
              {"id", id->text()},
              {"name", row ? row->name : ""},
              {"open_token", row ? open_token_of(*row) : json()},
              {"held_network_key", daemon_.node().hub().has_held_network_key(*id)}};
}

}  // namespace ginnel::runtime

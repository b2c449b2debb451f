#include "daemon/api/wg_client_api.h"

#include <spdlog/spdlog.h>

#include "base/printable.h"
#include "daemon/daemon.h"
#include "daemon/wg_export.h"
#include "io/clock.h"
#include "runtime/admin/calls.h"
#include "runtime/config/route_keys.h"
#include "runtime/config/values.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {
namespace {

using nlohmann::json;
using node::kWgClientChannel;

constexpr Nanoseconds kWgClientCallTimeout = 8s;
// Size and nesting limits for JSON received from other nodes.
constexpr std::size_t kRemoteDocumentBytesMax = std::size_t{64} << 10;
constexpr std::ptrdiff_t kRemoteDocumentBracketsMax = 64;

json parse_remote_document(ConstBytes bytes) {
  const std::string_view text = as_string_view(bytes);
  const auto is_open_bracket = [](char c) { return c == '[' || c == '{'; };
  const bool is_small = text.size() <= kRemoteDocumentBytesMax &&
                        std::ranges::count_if(text, is_open_bracket) <= kRemoteDocumentBracketsMax;
  return is_small ? json::parse(text, nullptr, false) : json();
}

Error malformed_gateway_reply_error(const std::string& name) {
  return {Errc::kUnreachable, "the gateway " + name + " sent a malformed response",
          "run the command on " + name};
}

// An earlier note is kept, because it reports a failure.
admin::Response with_note(const admin::Response& response, const std::string& note) {
  auto exported = doc::decode_response<doc::WgExport>(response);
  if (!exported) return Fail(exported.error());
  if (exported->note.empty()) exported->note = note;
  return doc::encode(*exported);
}

// Other nodes would ignore such a tag.
Result<void, Error> check_gateway_has_tags(const node::Node& node,
                                           const node::KnownWgClient& client) {
  const auto gateway = node.access().find_principal(client.via.text());
  if (!gateway) return Fail(gateway.error());
  for (const auto& tag : client.tags) {
    if (std::ranges::count(gateway->tags, tag) > 0) continue;
    return Fail(Error{Errc::kDenied,
                      "the gateway " + gateway->name + " cannot grant the tag " + tag.first + "=" +
                          tag.second + ", which it does not have",
                      client.via.is_hub()
                          ? "omit --tag, and run `ginnel nodes set` on a node with an admin key"
                          : "tag the gateway first, or use a hub as the gateway"});
  }
  return {};
}

std::string unapproved_note(const node::KnownWgClient& client) {
  return "access rules on other nodes cannot select " + client.name + " by name" +
         (client.via.is_hub()
              ? " until an admin runs `ginnel nodes set " + client.name + " KEY=VALUE`"
              : ", because its gateway is not a hub");
}

}  // namespace

WgClientApi::WgClientApi(Daemon& daemon) : daemon_(daemon) {
  daemon_.node().receiver().subscribe(kWgClientChannel, node::KcpStreamKind::kRequests);
}

// A gateway does not wait for a hub.
bool WgClientApi::revoke_at_gateway(const std::string& name, const Done& done) {
  const node::Node& node = daemon_.node();
  const node::KnownWgClient* client = node.clients().find(name);
  const bool is_remote = client && client->via != node.self().id;
  if (client && daemon_.admin().has_key() &&
      (is_remote || node.is_hub() || node.replication().is_synced_with_a_hub()))
    return false;
  if (is_remote) {
    forward_to(client->via, "revoke", doc::Object{{"name", name}}, done);
    return true;
  }
  if (!daemon_.revoke_wg_client(name)) return false;
  done(save_removal(name));
  return true;
}

WgClientApi::ApiResult WgClientApi::save_removal(const std::string& name) {
  if (auto saved = daemon_.flush_state(); !saved) return Fail(saved.error());
  return doc::encode(doc::Object{{"id", Id()}, {"name", name}});
}

// The owner and end date are validated first, and signed once the gateway has accepted the key as
// new. If that fails, the caller gets no configuration that could outlast them.
void WgClientApi::add_client(const ExportCall& call, const local_api::Responder& responder) {
  const Done done = admin::respond_to(responder);
  const node::Node& node = daemon_.node();
  const auto tenure = admin::parse_tenure(call.request.tenure);
  if (!tenure) return done(Fail(tenure.error()));
  const auto via = node.resolve(call.request.via.value_or(node.self().id.text()));
  if (!via) return done(Fail(via.error()));
  const auto key = crypto::SessionPublic::from_base64(call.request.public_key);
  if (tenure->empty() || !key) return export_client(call, done);
  const wire::WgClient client{.name = call.request.name, .addresses = {}, .key = *key};
  const auto ownership = daemon_.node().admin().plan_ownership(
      io::now(), client.id(node.authority().network(), *via), *tenure);
  if (!ownership) return done(Fail(ownership.error()));

  const auto check = [this] {
    return admin::to_response(daemon_.node().admin_signer().check("set an owner or end date"));
  };
  const auto sign = [=, this] {
    return admin::to_response(daemon_.node().admin().set_ownership(io::now(), *ownership));
  };
  const Done on_exported = [=, this](const ApiResult& exported) {
    if (!exported) return done(exported);
    daemon_.admin().run(call.credentials, sign, [=](const ApiResult& result) {
      if (result) return done(exported);
      done(Fail(Error{
          result.error().code,
          client.name + " was added, but may lack its owner and end date: " + result.error().text,
          "run `ginnel revoke " + client.name + "`, and export it again"}));
    });
  };
  daemon_.admin().run(call.credentials, check, [=, this](const ApiResult& checked) {
    if (!checked) return done(checked);
    export_client(call, on_exported);
  });
}

void WgClientApi::export_client(const ExportCall& call, const Done& done) {
  const node::Node& node = daemon_.node();
  const auto via = node.resolve(call.request.via.value_or(node.self().id.text()));
  if (!via) return done(Fail(via.error()));
  const auto tags = config::parse_tags(call.request.tags);
  const auto key = crypto::SessionPublic::from_base64(call.request.public_key);
  // The gateway reports invalid fields.
  if (!tags || !key || node.hub().uses_shared_secret()) return export_at(*via, call.request, done);
  const node::KnownWgClient client{
      {.name = call.request.name, .addresses = {}, .tags = *tags, .key = *key}, *via};
  const bool has_key = daemon_.admin().has_key();
  if (has_key && via->is_hub()) return export_approved(client, call, done);
  if (auto checked = check_gateway_has_tags(node, client); !checked)
    return done(Fail(checked.error()));
  const Done add_note = [=](const ApiResult& exported) {
    done(with_note(exported, unapproved_note(client)));
  };
  const bool signs_tags = has_key && !tags->empty() && *via != node.self().id;
  if (!signs_tags) return export_at(*via, call.request, add_note);
  export_approved(client, call, add_note);
}

// The approval follows the export, which rejects a name or key that is in use. It covers only what
// the caller has asked for, and nothing from the gateway's response.
void WgClientApi::export_approved(const node::KnownWgClient& client, const ExportCall& call,
                                  const Done& done) {
  const auto check = [=, this] {
    return admin::to_response(daemon_.node().admin_signer().check("approve " + client.name));
  };
  const auto approve = [=, this] {
    return admin::to_response(daemon_.node().admin().approve_wg_client(io::now(), client));
  };
  const Done on_exported = [=, this](const ApiResult& exported) {
    if (!exported) return done(exported);
    // The client exists by now, so the caller needs its configuration in any case.
    daemon_.admin().run(call.credentials, approve, [=](const ApiResult& approved) {
      if (approved) return done(exported);
      done(with_note(exported, "approving its name and tags: " + approved.error().text));
    });
  };
  doc::WgExportRequest untagged = call.request;
  untagged.tags.clear();
  daemon_.admin().run(call.credentials, check, [=, this](const ApiResult& checked) {
    if (!checked) return done(checked);
    export_at(client.via, untagged, on_exported);
  });
}

void WgClientApi::export_at(const Id& gateway, const doc::WgExportRequest& request,
                            const Done& done) {
  if (gateway == daemon_.node().self().id) return done(export_here(request, gateway));
  const std::string name = lookup_peer(daemon_.node(), gateway).name;
  forward_to(gateway, "export", request, [name, done](const ApiResult& reply) {
    if (reply && !doc::decode<doc::WgExport>(*reply))
      return done(Fail(malformed_gateway_reply_error(name)));
    done(reply);
  });
}

WgClientApi::ApiResult WgClientApi::export_here(const doc::WgExportRequest& request,
                                                const Id& creator) {
  const auto exported = export_wg_client(daemon_, request, creator);
  if (!exported) return Fail(exported.error());
  return doc::encode(*exported);
}

void WgClientApi::forward_to(const Id& node, const char* command, doc::Field request,
                             const Done& done) {
  json body = doc::to_tree(request);
  body["command"] = command;
  const std::uint64_t call = daemon_.next_call_id();
  pending_.emplace(call, done);
  daemon_.node().messages().request(io::now(), call, node.text(), kWgClientChannel,
                                    bytes_of(dump(body)), kWgClientCallTimeout);
}

bool WgClientApi::handle(const node::Event& event) {
  if (const auto* completed = std::get_if<node::RequestCompleted>(&event)) {
    const auto caller = pending_.extract(completed->call);
    if (caller) caller.mapped()(read_reply(*completed));
    return !caller.empty();
  }
  const auto* ready = std::get_if<node::RequestReady>(&event);
  if (!ready || ready->channel != kWgClientChannel) return false;
  node::Node& core = daemon_.node();
  while (const auto request = core.receiver().take(io::now(), ready->from, kWgClientChannel,
                                                   node::KcpStreamKind::kRequests)) {
    const ApiResult response = serve(ready->from, request->data);
    const std::string reply = response ? *response : local_api::error_document(response.error());
    core.messages().reply(io::now(), *request, {.data = bytes_of(reply)});
  }
  return true;
}

WgClientApi::ApiResult WgClientApi::read_reply(const node::RequestCompleted& completed) const {
  const std::string name = lookup_peer(daemon_.node(), completed.peer).name;
  json reply = completed.reply ? parse_remote_document(*completed.reply) : json();
  if (!reply.is_object()) {
    return Fail(Error{Errc::kUnreachable,
                      name + " is the gateway for this WireGuard client and did not respond",
                      "run the command on " + name + ", or retry when it is online"});
  }
  const auto error = local_api::parse_error_document(as_string_view(*completed.reply));
  if (error) return Fail(Error{error->code, printable(error->text), printable(error->hint)});
  if (reply.contains("error")) return Fail(malformed_gateway_reply_error(name));
  reply.erase("note");  // it would replace this node's note
  reply["via"] = name;
  return dump(reply);
}

// Never uses this node's admin key.
WgClientApi::ApiResult WgClientApi::serve(const Id& from, ConstBytes request) {
  const node::Node& node = daemon_.node();
  const json body = parse_remote_document(request);
  const std::string command = string_at(body, "command"), name = string_at(body, "name");
  const std::string requester = lookup_peer(node, from).name;
  const bool is_admin = std::ranges::any_of(
      daemon_.config().control.wg_admins,
      [&](const auto& admin) { return node.routes().matches_selector(admin, from); });
  if (!is_admin) {
    return Fail(
        Error{Errc::kDenied,
              requester + " is not allowed to manage WireGuard clients on " + node.self().name,
              "run the command on " + node.self().name + ", or add " + requester +
                  " to control.wg_admins there"});
  }
  if (command == "export") {
    const auto wanted = doc::decode_request<doc::WgExportRequest>(body);
    if (!wanted) return Fail(wanted.error());
    return export_here(*wanted, from);
  }
  if (command != "revoke" || !node.clients().find(name) || !daemon_.revoke_wg_client(name))
    return Fail(local_api::malformed_request_error());
  spdlog::info("{} revoked WireGuard client {}", requester, name);
  return save_removal(name);
}

}  // namespace ginnel::daemon

#include "daemon/api/wg_client_api.h"

#include <spdlog/spdlog.h>

#include "base/printable.h"
#include "daemon/daemon.h"
#include "daemon/wg_export.h"
#include "io/clock.h"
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

ExportRequest export_request(const json& body, const Id& creator) {
  return {.name = string_at(body, "name"),
          .public_key = string_at(body, "public_key"),
          .endpoint = string_at(body, "endpoint"),
          .tags = strings_at(body, "tags"),
          .as_exit = bool_at(body, "exit"),
          .creator = creator};
}

void respond_with(const local_api::Responder& responder, const Result<json, Error>& response) {
  response ? responder.ok(dump(*response)) : responder.fail(response.error());
}

}  // namespace

WgClientApi::WgClientApi(Daemon& daemon) : daemon_(daemon) {
  daemon_.node().receiver().subscribe(kWgClientChannel, node::KcpStreamKind::kRequests);
}

bool WgClientApi::handle_request(const local_api::Request& request, const json& body,
                                 const local_api::Responder& responder) {
  if (request.method != "POST") return false;
  const node::Node& node = daemon_.node();
  if (request.target == "/v1/revoke") {
    const node::KnownWgClient* wg_client = node.clients().find(string_at(body, "peer"));
    if (!wg_client || wg_client->via == node.self().id || node.hub().check_can_revoke())
      return false;
    return forward_to(wg_client->via, "revoke", {{"name", wg_client->name}}, responder), true;
  }
  if (request.target != "/v1/wg/export") return false;
  const auto via = node.resolve(string_at(body, "via", node.self().id.text()));
  if (!via) {
    responder.fail(via.error());
  } else if (*via == node.self().id) {
    respond_with(responder, export_wg_client(daemon_, export_request(body, *via)));
  } else {
    forward_to(*via, "export", body, responder);
  }
  return true;
}

void WgClientApi::forward_to(const Id& node, const char* command, json body,
                             const local_api::Responder& responder) {
  body["command"] = command;
  const std::uint64_t call = daemon_.next_call_id();
  pending_.emplace(call, responder);
  daemon_.node().messages().request(io::now(), call, node.text(), kWgClientChannel,
                                    bytes_of(dump(body)), kWgClientCallTimeout);
}

bool WgClientApi::handle(const node::Event& event) {
  if (const auto* completed = std::get_if<node::RequestCompleted>(&event)) {
    const auto caller = pending_.extract(completed->call);
    if (caller) respond_with(caller.mapped(), read_reply(*completed));
    return !caller.empty();
  }
  const auto* ready = std::get_if<node::RequestReady>(&event);
  if (!ready || ready->channel != kWgClientChannel) return false;
  node::Node& core = daemon_.node();
  while (const auto request = core.receiver().take(io::now(), ready->from, kWgClientChannel,
                                                   node::KcpStreamKind::kRequests)) {
    const ApiResult handle_request = serve(ready->from, request->data);
    const std::string reply =
        handle_request ? dump(*handle_request) : local_api::error_document(handle_request.error());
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
  reply["via"] = name;
  return reply;
}

// Hubs may revoke clients, since they could revoke this entire node, but may not add them.
WgClientApi::ApiResult WgClientApi::serve(const Id& from, ConstBytes request) {
  const node::Node& node = daemon_.node();
  const json body = parse_remote_document(request);
  const std::string command = string_at(body, "command"), name = string_at(body, "name");
  const std::string requester = lookup_peer(node, from).name;
  const bool is_admin = std::ranges::any_of(
      daemon_.config().control.wg_admins,
      [&](const auto& admin) { return node.routes().matches_selector(admin, from); });
  if (!is_admin && !(command == "revoke" && from.is_hub())) {
    return Fail(
        Error{Errc::kDenied,
              requester + " is not allowed to manage WireGuard clients on " + node.self().name,
              "run the command on " + node.self().name + ", or add " + requester +
                  " to control.wg_admins there"});
  }
  if (command == "export") return export_wg_client(daemon_, export_request(body, from));
  if (command != "revoke" || !node.clients().find(name) || !daemon_.revoke_wg_client(name))
    return Fail(local_api::malformed_request_error());
  spdlog::info("{} revoked WireGuard client {}", requester, name);
  if (auto saved = daemon_.flush_state(); !saved) return Fail(saved.error());
  return json{{"v", 1}, {"id", nullptr}, {"name", name}};
}

}  // namespace ginnel::daemon

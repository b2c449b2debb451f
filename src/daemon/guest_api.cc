#include "daemon/guest_api.h"

#include <spdlog/spdlog.h>

#include "base/printable.h"
#include "daemon/daemon.h"
#include "daemon/peers.h"
#include "daemon/wg_export.h"
#include "io/clock.h"
#include "runtime/control/document.h"
#include "runtime/control/error_document.h"

namespace ginnel::runtime {
namespace {

using nlohmann::json;
using node::kGuestChannel;

constexpr Nanoseconds kGuestCallTime = 8s;
// A longer or deeper document of another node is refused.
constexpr std::size_t kGuestDocumentBytesMax = std::size_t{64} << 10;
constexpr std::ptrdiff_t kGuestDocumentBracketsMax = 64;

json guest_document(ConstBytes bytes) {
  const std::string_view text = text_of(bytes);
  const auto opens = [](char c) { return c == '[' || c == '{'; };
  const bool is_small = text.size() <= kGuestDocumentBytesMax &&
                        std::ranges::count_if(text, opens) <= kGuestDocumentBracketsMax;
  return is_small ? json::parse(text, nullptr, false) : json();
}

ExportRequest export_request(const json& body) {
  return {.name = text_at(body, "name"),
          .public_key = text_at(body, "public_key"),
          .endpoint = text_at(body, "endpoint"),
          .tags = texts_at(body, "tags"),
          .as_exit = flag_at(body, "exit")};
}

void respond_with(const control_api::Responder& responder, const Result<json, Error>& answer) {
  answer ? responder.ok(dump(*answer)) : responder.fail(answer.error());
}

}  // namespace

GuestApi::GuestApi(Daemon& daemon) : daemon_(daemon) {
  daemon_.node().requests().subscribe(kGuestChannel);
}

bool GuestApi::answer(const control_api::Request& request, const json& body,
                      const control_api::Responder& responder) {
  if (request.method != "POST") return false;
  const node::Node& node = daemon_.node();
  if (request.target == "/v1/revoke") {
    const node::KnownGuest* guest = node.guests().find(text_at(body, "peer"));
    if (!guest || guest->via == node.self().id) return false;
    return ask(guest->via, "revoke", {{"name", guest->name}}, responder), true;
  }
  if (request.target != "/v1/wg/export") return false;
  const auto via = node.resolve(text_at(body, "via", node.self().id.text()));
  if (!via) {
    responder.fail(via.error());
  } else if (*via == node.self().id) {
    respond_with(responder, export_peer(daemon_, export_request(body)));
  } else {
    ask(*via, "export", body, responder);
  }
  return true;
}

void GuestApi::ask(const Id& node, const char* verb, json body,
                   const control_api::Responder& responder) {
  body["verb"] = verb;
  const std::uint64_t call = daemon_.next_call();
  waiting_.emplace(call, responder);
  daemon_.node().requests().ask(io::now(), call, node.text(), kGuestChannel, bytes_of(dump(body)),
                                kGuestCallTime);
}

bool GuestApi::handle(const node::Event& event) {
  if (const auto* settled = std::get_if<node::RequestSettled>(&event)) {
    const auto caller = waiting_.extract(settled->call);
    if (caller) respond_with(caller.mapped(), read_reply(*settled));
    return !caller.empty();
  }
  const auto* ready = std::get_if<node::RequestReady>(&event);
  if (!ready || ready->channel != kGuestChannel) return false;
  node::Requests& requests = daemon_.node().requests();
  while (const auto request = requests.take(ready->from, kGuestChannel)) {
    const Answer answer = serve(ready->from, request->data);
    const std::string reply = answer ? dump(*answer) : control_api::error_document(answer.error());
    (void)requests.reply(io::now(), ready->from, request->id, control::ReplyCode::kAnswered,
                         bytes_of(reply));
  }
  return true;
}

GuestApi::Answer GuestApi::read_reply(const node::RequestSettled& settled) const {
  const std::string name = info_of(daemon_.node(), settled.peer).name;
  json reply = settled.reply ? guest_document(*settled.reply) : json();
  if (!reply.is_object()) {
    return Fail(Error{Errc::kUnreachable, name + " lets this WireGuard peer in, and did not answer",
                      "run the command on " + name + ", or again when it is up"});
  }
  const auto error = control_api::parse_error_document(text_of(*settled.reply));
  if (error) return Fail(Error{error->code, printable(error->text), printable(error->hint)});
  reply["via"] = name;
  return reply;
}

// A hub may revoke, since it could revoke this whole node. It may not let anybody in at this node.
GuestApi::Answer GuestApi::serve(const Id& from, ConstBytes request) {
  const node::Node& node = daemon_.node();
  const json body = guest_document(request);
  const std::string verb = text_at(body, "verb"), name = text_at(body, "name");
  const std::string who = info_of(node, from).name;
  const bool is_admin = std::ranges::any_of(
      daemon_.config().control.wg_admins,
      [&](const auto& admin) { return node.routes().is_selected(admin, from); });
  if (!is_admin && !(verb == "revoke" && from.is_hub())) {
    return Fail(Error{Errc::kDenied,
                      who + " may not manage the WireGuard peers of " + node.self().name,
                      "run the command on " + node.self().name + ", or add " + who +
                          " to control.wg_admins there"});
  }
  if (verb == "export") {
    Answer exported = export_peer(daemon_, export_request(body));
    if (exported) spdlog::info("{} has let the WireGuard peer {} in", who, name);
    return exported;
  }
  if (verb != "revoke" || !node.guests().find(name)) return Fail(control_api::malformed());
  const auto was_here = daemon_.shut_out(name);
  if (!was_here) return Fail(was_here.error());
  if (*was_here) spdlog::info("{} has revoked the WireGuard peer {}", who, name);
  return json{{"v", 1}, {"id", nullptr}, {"name", name}};
}

}  // namespace ginnel::runtime

#include "daemon/gossip_agent/gossip_api.h"

#include "crypto/base64.h"
#include "daemon/cluster/documents.h"
#include "daemon/gossip_agent/member.h"
#include "daemon/gossip_agent/metrics.h"
#include "gossip/drop_error.h"
#include "io/clock.h"
#include "local_api/http/error_document.h"

namespace ginnel::gossip {
namespace {

using swim::AppProtocol;
using swim::serf::KeyOp;

}  // namespace

GossipApi::GossipApi(Member& member) : member_(member), cluster_(member) {}

template <auto kHandler>
void GossipApi::serve(GossipApi& api, const local_api::RoutedRequest& call) {
  local_api::call_member(kHandler, call, api, api.cluster_, api.cluster_.metadata());
}

void GossipApi::handle_request(const local_api::Request& request, const Responder& responder) {
  static constexpr Route kRoutes[] = {
      {"GET", "/v1/kind", serve<&GossipApi::kind>},
      {"GET", "/v1/members", serve<&ClusterApi::members>},
      {"POST", "/v1/tags", serve<&ClusterApi::tags>},
      {"POST", "/v1/event", serve<&ClusterApi::event>},
      {"POST", "/v1/query", serve<&ClusterApi::query>},
      {"POST", "/v1/respond", serve<&ClusterApi::respond>},
      {"POST", "/v1/wait", serve<&ClusterApi::wait>},
      {"POST", "/v1/metadata/get", serve<&MetadataApi::get>},
      {"POST", "/v1/metadata/read", serve<&MetadataApi::read>},
      {"POST", "/v1/metadata/put", serve<&MetadataApi::put>},
      {"POST", "/v1/metadata/publish", serve<&MetadataApi::publish>},
      {"POST", "/v1/metadata/del", serve<&MetadataApi::del>},
      {"POST", "/v1/metadata/ls", serve<&MetadataApi::list>},
      {"POST", "/v1/metadata/sync", serve<&MetadataApi::sync>},
      {"POST", "/v1/metadata/watch", serve<&MetadataApi::watch>},
      {"GET", "/v1/key", serve<&GossipApi::key<KeyOp::kList>>},
      {"POST", "/v1/key/install", serve<&GossipApi::key<KeyOp::kInstall>>},
      {"POST", "/v1/key/use", serve<&GossipApi::key<KeyOp::kUse>>},
      {"POST", "/v1/key/rm", serve<&GossipApi::key<KeyOp::kRemove>>},
      {"POST", "/v1/events", serve<&GossipApi::events>},
      {"POST", "/v1/msg", serve<&GossipApi::message>},
      {"POST", "/v1/leave", serve<&GossipApi::leave<false>>},
      {"POST", "/v1/force-leave", serve<&GossipApi::force_leave>},
      {"POST", "/v1/down", serve<&GossipApi::leave<true>>},
  };
  static_assert(local_api::are_disjoint(kRoutes));
  dispatch(kRoutes, request, responder, "ginnel help gossip");
  member_.engine().pump();
}

void GossipApi::handle_http_request(const local_api::Request& request, const Responder& responder) {
  static constexpr Route kRoutes[] = {
      {"GET", "/members", serve<&ClusterApi::members>},
      {"GET", "/meta", serve<&GossipApi::metadata>},
      {"GET", "/metrics", serve<&GossipApi::metrics>},
      {"GET", "/events", serve<&GossipApi::follow_events>},
  };
  static_assert(local_api::are_disjoint(kRoutes));
  dispatch(kRoutes, {.method = request.method, .target = request.target, .uid = request.uid},
           responder, "try /members, /meta, /metrics or /events");
}

void GossipApi::dispatch(std::span<const Route> routes, const local_api::Request& request,
                         const Responder& responder, const char* hint) {
  const Route* route = local_api::find_route(
      routes, request, responder,
      {Errc::kUsage, "a gossip agent does not support " + local_api::request_line(request), hint});
  if (!route) return;
  local_api::parse_and_handle(route->path, request, responder,
                              [&](const auto& call) { route->handler(*this, call); });
}

template <bool kIntendsReturn>
void GossipApi::leave(const doc::DownRequest&, const Responder& responder) {
  pending_leaves_.push_back(responder);
  member_.leave(kIntendsReturn);
}

void GossipApi::force_leave(const doc::ForceLeaveRequest& request, const Responder& responder) {
  const std::string operation = "force-leave " + request.name;
  const auto member = member_.agent().member(request.name);
  if (!member) return responder.fail(drop_error(swim::Drop::kUnknownMember, operation));
  if (member->state == swim::State::kAlive || member->state == swim::State::kSuspect) {
    return responder.fail({Errc::kConflict, operation + ": the member has not failed",
                           "stop it, and wait until `ginnel members` shows it as failed"});
  }
  member_.agent().force_leave(io::now(), request.name);
  responder.ok(kOk);
}

// Fails the request and returns false in a serf cluster, which cannot carry raw messages. A Ginnel
// cluster can, because it gives them their own type byte.
bool GossipApi::require_raw(std::string_view command, const Responder& responder) const {
  if (member_.agent().app() != AppProtocol::kSerf) return true;
  responder.fail({Errc::kWrongApp,
                  std::string(command) + ": raw messages are not supported in a serf cluster",
                  "ginnel event NAME DATA, or ginnel query"});
  return false;
}

// ---- status ----

void GossipApi::kind(const Responder& responder) { responder.ok(doc::encode(doc::Kind{"gossip"})); }

void GossipApi::events(const doc::LinesRequest& request, const Responder& responder) {
  member_.events().stream(responder, request.follow,
                          request.last.value_or(local_api::LineRing::kLinesMax));
}

void GossipApi::follow_events(const Responder& responder) {
  member_.events().stream(responder, true, 0);
}

void GossipApi::metadata(const Responder& responder) {
  const auto self = member_.agent().member(member_.agent().swim().config().name);
  const doc::Member entry = member_document(*self, member_.agent(), read_clocks());
  responder.ok(
      doc::encode(doc::Object{{"self", entry.name}, {"meta", entry.meta}, {"tags", entry.tags}}));
}

void GossipApi::metrics(const Responder& responder) {
  responder.metrics(metrics_text(member_.engine()));
}

// ---- messages ----

void GossipApi::message(const doc::MessageRequest& request, const Responder& responder) {
  if (!require_raw("msg", responder)) return;
  if (!request.payload.bytes) return responder.fail(local_api::malformed_request_error());
  const ByteVector data = to_vector(bytes_of(*request.payload.bytes));
  swim::Agent& agent = member_.agent();
  if (request.all) {
    const auto sent = agent.broadcast(io::now(), data);
    if (!sent) return responder.fail(drop_error(sent.error(), "msg --all"));
    return responder.ok(doc::encode(doc::MessageResult()));
  }
  PendingSend& pending = pending_.emplace_back(PendingSend{responder});
  for (const std::string& peer : request.peers) {
    if (request.udp) {
      const auto sent = agent.send_best_effort(io::now(), peer, data);
      if (!sent) pending.failed.push_back({peer, drop_error(sent.error(), "")});
    } else if (const auto stream = agent.send_reliable(io::now(), peer, data)) {
      pending.open.emplace(*stream, peer);
    } else {
      pending.failed.push_back({peer, drop_error(stream.error(), "")});
    }
  }
  finish_sends();
}

void GossipApi::complete_send(const swim::SendDone& done) {
  for (PendingSend& pending : pending_) {
    const auto peer = pending.open.extract(done.stream);
    if (peer && !done.sent)
      pending.failed.push_back({peer.mapped(), {Errc::kUnreachable, "no response", ""}});
  }
  finish_sends();
}

void GossipApi::finish_sends() {
  pending_.remove_if([](const PendingSend& pending) {
    if (!pending.open.empty()) return false;
    pending.responder.ok(doc::encode(doc::MessageResult{.failed = pending.failed}));
    return true;
  });
}

// ---- keys ----

void GossipApi::run_key_op(KeyOp op, const doc::KeyringRequest& request,
                           const Responder& responder) {
  const std::string command(op_name(op));
  const auto parsed = parse_key(request.key);
  if (op != KeyOp::kList && !parsed) {
    return responder.fail({Errc::kUsage, "key " + command + ": invalid key",
                           "keys must be 16, 24 or 32 bytes, base64-encoded"});
  }
  if (!member_.has_keys()) {
    return responder.fail({Errc::kKeyUnreadable,
                           "key " + command + ": encryption is not enabled on this member",
                           "start it with --key-file FILE"});
  }
  const ConstBytes bytes = parsed ? parsed->bytes() : ConstBytes();
  if (!swim::uses_serf(member_.agent().app())) return change_local_keys(op, bytes, responder);
  const auto id = member_.agent().key_query(io::now(), op, bytes);
  if (!id) return responder.fail(drop_error(id.error(), "key " + command));
  key_changes_.emplace(*id, KeyChange{responder, member_.agent().swim().alive_count()});
}

// Plain memberlist has no key management protocol, so only the local keyring can change.
void GossipApi::change_local_keys(KeyOp op, ConstBytes key, const Responder& responder) {
  const auto outcome = member_.agent().change_keys(op, key);
  if (!outcome.response.result) {
    return responder.fail({Errc::kRefused,
                           "key " + std::string(op_name(op)) + ": " + outcome.response.message,
                           "ginnel key ls"});
  }
  std::vector<doc::KeyringKey> keys;
  const swim::KeyRing& ring = member_.agent().keys();
  for (std::size_t i = 0; i < ring.size(); ++i) {
    keys.push_back(
        {.fingerprint = swim::key_fingerprint(ring.key(i)), .members = 1, .primary = i == 0});
  }
  responder.ok(doc::encode(
      doc::Keyring{.scope = "member", .members = 1, .answered = 1, .keys = std::move(keys)}));
}

void GossipApi::handle_key_response(const swim::serf::QueryResponseReceived& received) {
  using namespace swim::serf;
  if (!key_changes_.contains(received.query)) return;
  KeyChange& change = key_changes_.at(received.query);
  ++change.responded;
  const auto response = parse_payload<KeyResponse>(Type::kKeyResponse, received.payload);
  if (!response || !response->result) {
    const std::string reason = response ? response->message : "malformed response";
    change.failed.push_back({received.from, {Errc::kRefused, reason, ""}});
  } else {
    for (const std::string& text : response->keys) {
      if (const auto key = parse_key(text)) ++change.holders[swim::key_fingerprint(key->bytes())];
    }
    if (const auto key = parse_key(response->primary_key)) {
      change.primaries.insert(swim::key_fingerprint(key->bytes()));
    }
  }
  // Finish early once all members have responded, as serf's key_manager.go does.
  if (change.responded >= change.members) finish_key_change(received.query);
}

void GossipApi::finish_key_change(swim::serf::QueryNumber id) {
  const auto entry = key_changes_.extract(id);
  if (!entry) return;
  KeyChange& change = entry.mapped();
  std::vector<doc::KeyringKey> keys;
  for (const auto& [fingerprint, members] : change.holders) {
    keys.push_back({.fingerprint = fingerprint,
                    .members = members,
                    .primary = change.primaries.contains(fingerprint)});
  }
  change.responder.ok(doc::encode(doc::Keyring{.scope = "cluster",
                                               .members = change.members,
                                               .answered = change.responded,
                                               .failed = std::move(change.failed),
                                               .keys = std::move(keys)}));
}

void GossipApi::handle(const swim::AgentEvent& event) {
  cluster_.handle(event);
  const auto* serf_event = std::get_if<swim::serf::SerfEvent>(&event);
  if (const auto* received = std::get_if<swim::serf::QueryResponseReceived>(serf_event))
    handle_key_response(*received);
  if (const auto* done = std::get_if<swim::serf::QueryDone>(serf_event))
    finish_key_change(done->query);
  if (std::holds_alternative<swim::LeaveCompleted>(event)) {
    for (const Responder& responder : pending_leaves_) responder.ok(kOk);
    pending_leaves_.clear();
  }
  if (const auto* done = std::get_if<swim::SendDone>(std::get_if<swim::Event>(&event)))
    complete_send(*done);
}

}  // namespace ginnel::gossip

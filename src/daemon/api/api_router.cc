#include "daemon/api/api_router.h"

#include <algorithm>

#include "daemon/daemon.h"
#include "daemon/node_web_ui.h"
#include "daemon/wait_reason.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/local_api/percent_encoding.h"
#include "runtime/status/health.h"
#include "runtime/status/peers.h"
#include "runtime/status/responses.h"

namespace ginnel::daemon {

ApiRouter::ApiRouter(Daemon& daemon)
    : daemon_(daemon),
      members_(daemon.engine(), daemon.event_lines()),
      cluster_(members_),
      broker_(daemon.node()),
      attach_(daemon.loop(), broker_),
      pings_(daemon),
      waits_(daemon),
      routes_(daemon),
      wg_clients_(daemon),
      policy_(daemon),
      master_(daemon),
      map_(daemon),
      locks_(daemon),
      connect_(daemon.tcp_gateway()) {}

void ApiRouter::handle_request(ApiRole role, const local_api::Request& request,
                               const Responder& responder) {
  if (responder.cancelled()) return;
  try {
    dispatch(role, request, responder);
  } catch (const json::exception&) {
    responder.fail(local_api::malformed_request_error());  // a value has the wrong type
  }
  daemon_.pump();
}

void ApiRouter::dispatch(ApiRole role, const local_api::Request& request,
                         const Responder& responder) {
  json body = json::object();
  if (!request.body.empty()) {
    body = json::parse(request.body, nullptr, false);
    if (!body.is_object()) return responder.fail(local_api::malformed_request_error());
  }
  if (const auto allowed = authorize(role, request, body); !allowed)
    return responder.fail(allowed.error());
  const auto handled_by = [&](auto& handler) {
    return handler.handle_request(request, body, responder);
  };
  if (handled_by(routes_) || handled_by(wg_clients_)) return;
  // Only the gossip agent serves these. A node's watches go through its Broker.
  const bool is_watch = request.target == "/v1/metadata/watch";
  // WaitApi must precede ClusterApi: both handle /v1/wait, for different conditions.
  if (handle_builtin(request, body, responder) || handled_by(policy_) || handled_by(pings_) ||
      handled_by(waits_) || handled_by(master_) || handled_by(map_) || handled_by(locks_) ||
      handled_by(attach_) || handled_by(connect_) || (!is_watch && handled_by(cluster_))) {
    return;
  }
  // This comes last, because WgClientApi and PolicyApi extend some of its calls.
  const std::string call = request.method + " " + request.target;
  if (daemon_.admin().handle_request(call, body, admin::respond_to(responder))) return;
  responder.fail({Errc::kUsage, "the daemon does not support " + call,
                  "check that the CLI and the daemon are the same version"});
}

bool ApiRouter::handle_builtin(const local_api::Request& request, const json& body,
                               const Responder& responder) {
  constexpr std::string_view kWhy = "GET /v1/why/";
  constexpr std::string_view kResolve = "GET /v1/resolve/";
  const std::string call = request.method + " " + request.target;
  if (call == "GET /v1/kind") return responder.ok(R"({"v":1,"kind":"node"})"), true;
  if (call == "GET /v1/status") return status(responder), true;
  if (call == "GET /v1/peers") return peers(responder), true;
  if (call == "GET /v1/hubs") return hubs(responder), true;
  if (call.starts_with(kResolve)) {
    return resolve(local_api::percent_decoded(call.substr(kResolve.size())), responder), true;
  }
  if (call.starts_with(kWhy)) {
    return explain_path(local_api::percent_decoded(call.substr(kWhy.size())), responder), true;
  }
  if (call == "POST /v1/ui") return web_ui_link(responder), true;
  if (call == "POST /v1/served") return report_served(body, responder), true;
  if (call == "POST /v1/key/rotate") return rotate_key(responder), true;
  if (call == "POST /v1/events") return stream_lines(daemon_.event_lines(), body, responder), true;
  if (call == "POST /v1/log") return stream_lines(daemon_.log_lines(), body, responder), true;
  if (call == "POST /v1/hub/moved") return relocate_hubs(body, responder), true;
  if (call == "POST /v1/config/reload") return reload(responder), true;
  if (call == "POST /v1/forget") return forget(responder), true;
  if (call == "POST /v1/down" || call == "POST /v1/leave") return leave(responder), true;
  return false;
}

void ApiRouter::handle(const node::Event& event) {
  if (wg_clients_.handle(event)) return;
  broker_.handle(io::now(), event);
  daemon_.admin().handle(event);
  pings_.handle(event);
  master_.handle(event);
  map_.handle(event);
  locks_.handle(event);
  if (const auto* lost = std::get_if<node::Undelivered>(&event)) {
    undelivered_.record(io::now(), lookup_peer(daemon_.node(), lost->peer).name, *lost);
  } else if (const auto* rotated = std::get_if<node::KeyRotated>(&event)) {
    on_key_rotated(*rotated);
  } else if (const auto* ended = std::get_if<node::Deregistered>(&event)) {
    on_deregistered(*ended);
  } else if (const auto* gossiped = std::get_if<node::GossipEvent>(&event)) {
    members_.log_event(gossiped->event);
    cluster_.handle(gossiped->event);
  }
}

void ApiRouter::status(const Responder& responder) {
  const DaemonInfo info = daemon_.status_info();
  json out = status_response(daemon_.node(), info);
  out["routes"] = routes_.routes_json(info.broken_routes);
  out["exit"] = routes_.exit_json(info.broken_routes);
  responder.ok(dump(out));
}

void ApiRouter::peers(const Responder& responder) {
  responder.ok(dump(peers_response(daemon_.node(), daemon_.rates())));
}

void ApiRouter::hubs(const Responder& responder) {
  responder.ok(dump(hubs_response(daemon_.node())));
}

void ApiRouter::resolve(const std::string& peer, const Responder& responder) {
  const node::Node& core = daemon_.node();
  const auto id = core.resolve(peer);
  json out =
      id ? json{{"v", 1}, {"id", id->text()}} : json::parse(local_api::error_document(id.error()));
  if (peer != node::kAnyAlias && !core.is_unresolvable(peer)) {
    if (!id) out["timeout"] = to_seconds(daemon_.config().network.resolve_timeout);
    if (const auto reason = wait_reason(core, io::now(), peer)) out["wait_reason"] = *reason;
  }
  responder.ok(dump(out));
}

void ApiRouter::explain_path(const std::string& peer, const Responder& responder) {
  const auto routed = routes_.explain(peer);
  const json drops = daemon_.sample_drops().document();
  if (routed && !routed->router)
    return responder.ok(dump({{"v", 1}, {"route", routed->route}, {"drops", drops}}));
  const auto id = resolve_remote_peer(daemon_.node(), routed ? routed->router->text() : peer);
  if (!id) return responder.fail(policy_.ended_access(peer).value_or(id.error()));
  const PeerInfo info = lookup_peer(daemon_.node(), *id);
  json attempts = json::array();
  for (const Attempt& attempt : daemon_.node().status().path_attempts(io::now(), *id)) {
    attempts.push_back(attempt_json(attempt));
  }
  json out{
      {"v", 1},
      {"peer", peer_name_json(info)},
      {"path", path_json(info.path)},
      {"loss", info.path.loss ? json(*info.path.loss) : json()},
      {"repair", repair_json(info.repair)},
      {"refused", policy_.recent_denials(info.name)},
      {"userspace", {{"self", daemon_.is_userspace()}, {"peer", daemon_.is_userspace_peer(*id)}}},
      {"comparison", comparison_json(daemon_.node().status().path_comparison(io::now(), *id))},
      {"pinned_by", text_or_null(daemon_.node().status().path_pinned_by(*id))},
      {"drops", drops},
      {"losses", losses_json(info.losses)},
      {"health", reported_health(daemon_.node(), *id)},
      {"attempts", std::move(attempts)}};
  if (info.path.kind != PathKind::kNone) {
    const auto [verdict, last_change] = daemon_.node().status().path_explanation(*id);
    out["selection"]["reason"] = path::verdict_text(verdict);
    if (last_change != path::Verdict::kBest)
      out["selection"]["last_change"] = path::verdict_text(last_change);
  }
  const std::vector<node::HubStatus> hubs = daemon_.node().status().snapshot(io::now()).hubs;
  if (const auto rate = daemon_.node().relay_shaper().rate_to(*id)) {
    out["relay_rate"] = *rate * 8;
  }
  if (routed) {
    out["route"] = routed->route;
    for (const json& denial : policy_.recent_denials(string_at(routed->route, "address")))
      out["refused"].push_back(denial);
  }
  if (info.state == PeerState::kDown) out["away"] = offline_json(info, hubs);
  const auto hub = std::ranges::find(hubs, *id, &node::HubStatus::id);
  if (hub != hubs.end()) out["hub"] = hub_json(*hub);
  responder.ok(dump(out));
}

// Serves `ginnel events` and `ginnel log`.
void ApiRouter::stream_lines(const local_api::LineRing& ring, const json& body,
                             const Responder& responder) {
  ring.stream(responder, {.follow = body.value("follow", false),
                          .last = body.value("last", local_api::LineRing::kLinesMax)});
}

// Serves `ginnel hub moved`, in which the operator supplies the new hub addresses.
void ApiRouter::relocate_hubs(const json& body, const Responder& responder) {
  std::vector<Endpoint> endpoints;
  for (const std::string& text : strings_at(body, "at")) {
    if (const auto at = Endpoint::parse(text)) endpoints.push_back(*at);
  }
  if (endpoints.empty()) return responder.fail(local_api::malformed_request_error());
  const auto started = daemon_.node().discover_hubs(io::now(), endpoints);
  started ? responder.ok(R"({"v":1})") : responder.fail(started.error());
}

void ApiRouter::reload(const Responder& responder) {
  const auto plan = daemon_.reload();
  if (!plan) return responder.fail(plan.error());
  responder.ok(dump({{"v", 1}, {"changed", plan->changed}, {"restart", plan->restart}}));
}

void ApiRouter::leave(const Responder& responder) {
  responder.ok(R"({"v":1})");
  daemon_.leave();
}

// Responds once the new key is certified, persisted and in use.
void ApiRouter::rotate_key(const Responder& responder) {
  const auto entropy = io::entropy();
  if (!entropy) return responder.fail(entropy.error());
  Rng rng(*entropy);
  const auto started = daemon_.node().certificate().rotate_session_key(
      io::now(), crypto::SessionSecret::generate(rng));
  if (!started) return responder.fail(started.error());
  pending_rotation_ = responder;
}

void ApiRouter::on_key_rotated(const node::KeyRotated& rotated) {
  if (!pending_rotation_) return;
  const Responder responder = *std::exchange(pending_rotation_, std::nullopt);
  if (rotated.error) return responder.fail(*rotated.error);
  const node::PeerRecord& self = daemon_.node().self();
  const auto key = wire::key_hash(crypto::IdentityPublic(self.session_key.bytes()));
  responder.ok(dump({{"v", 1}, {"id", self.id.text()}, {"fingerprint", to_hex(bytes_of(key))}}));
}

// Deregisters this identity. Responds when a hub confirms or all attempts have failed.
void ApiRouter::forget(const Responder& responder) {
  pending_deregistrations_.push_back(responder);
  daemon_.node().deregister(io::now());
}

void ApiRouter::on_deregistered(const node::Deregistered& ended) {
  for (const Responder& responder : std::exchange(pending_deregistrations_, {})) {
    if (ended.error) {
      responder.fail(*ended.error);
    } else {
      responder.ok(R"({"v":1})");
    }
  }
}

void ApiRouter::web_ui_link(const Responder& responder) {
  const auto url = daemon_.web_ui().admin_url();
  if (!url) return responder.fail(url.error());
  responder.ok(dump({{"v", 1}, {"url", *url}}));
}

void ApiRouter::report_served(const json& body, const Responder& responder) {
  const bool is_served = broker_.streams().is_served(string_at(body, "channel"));
  responder.ok(dump({{"v", 1}, {"served", is_served}}));
}

}  // namespace ginnel::daemon

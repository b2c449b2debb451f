#include "daemon/control_api.h"

#include <algorithm>

#include "daemon/daemon.h"
#include "daemon/peers.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "runtime/control/document.h"
#include "runtime/control/error_document.h"
#include "runtime/control/target.h"

namespace ginnel::runtime {

ControlApi::ControlApi(Daemon& daemon, const std::filesystem::path& socket)
    : daemon_(daemon),
      members_(daemon.node(), daemon.loop(), daemon.event_lines()),
      cluster_(members_),
      messages_(daemon),
      subscriptions_(daemon),
      requests_(daemon),
      streams_(daemon, socket),
      pings_(daemon),
      waits_(daemon),
      watch_(daemon),
      routes_(daemon),
      guests_(daemon),
      register_(daemon),
      access_(daemon.node()),
      master_(daemon),
      map_(daemon),
      locks_(daemon),
      bench_(daemon) {}

void ControlApi::answer(const control_api::Request& request, const Responder& responder) {
  if (responder.cancelled()) return;
  try {
    dispatch(request, responder);
  } catch (const json::exception&) {
    responder.fail(control_api::malformed());  // a value has the wrong type
  }
  daemon_.pump();
}

void ControlApi::dispatch(const control_api::Request& request, const Responder& responder) {
  json body = json::object();
  if (!request.body.empty()) {
    body = json::parse(request.body, nullptr, false);
    if (!body.is_object()) return responder.fail(control_api::malformed());
  }
  const auto answers = [&](auto& part) { return part.answer(request, body, responder); };
  // GuestApi is asked before RegisterApi, because both answer /v1/revoke.
  if (answers(routes_) || answers(guests_)) return;
  // WaitApi is asked before ClusterApi, because both answer /v1/wait, for different conditions.
  if (answer_own(request, body, responder) || answers(messages_) || answers(subscriptions_) ||
      answers(access_) || answers(requests_) || answers(streams_) || answers(pings_) ||
      answers(waits_) || answers(watch_) || answers(register_) || answers(master_) ||
      answers(map_) || answers(locks_) || answers(bench_) || answers(cluster_)) {
    return;
  }
  responder.fail({Errc::kUsage, "this daemon knows no " + request.method + " " + request.target,
                  "is the command of the same version as the daemon?"});
}

bool ControlApi::answer_own(const control_api::Request& request, const json& body,
                            const Responder& responder) {
  constexpr std::string_view kWhy = "GET /v1/why/";
  const std::string call = request.method + " " + request.target;
  if (call == "GET /v1/kind") return responder.ok(R"({"v":1,"kind":"node"})"), true;
  if (call == "GET /v1/status") return status(responder), true;
  if (call == "GET /v1/peers") return peers(responder), true;
  if (call == "GET /v1/hubs") return hubs(responder), true;
  if (call.starts_with(kWhy)) {
    return why(control_api::percent_decoded(call.substr(kWhy.size())), responder), true;
  }
  if (call == "GET /v1/wg/show") return wg_show(responder), true;
  if (call == "POST /v1/key/rotate") return rotate_key(responder), true;
  if (call == "POST /v1/events") return lines(daemon_.event_lines(), body, responder), true;
  if (call == "POST /v1/log") return lines(daemon_.log_lines(), body, responder), true;
  if (call == "POST /v1/hub/moved") return look_for_hubs(body, responder), true;
  if (call == "POST /v1/config/reload") return reload(responder), true;
  if (call == "POST /v1/forget") return forget(responder), true;
  if (call == "POST /v1/down" || call == "POST /v1/leave") return leave(responder), true;
  return false;
}

void ControlApi::handle(const node::Event& event) {
  if (bench_.handle(event) || guests_.handle(event)) return;
  requests_.handle(event);
  streams_.handle(event);
  watch_.handle(event);
  messages_.handle(event);
  subscriptions_.handle(event);
  pings_.handle(event);
  master_.handle(event);
  map_.handle(event);
  locks_.handle(event);
  if (const auto* lost = std::get_if<node::Undelivered>(&event)) {
    undelivered_.note(io::now(), info_of(daemon_.node(), lost->peer).name, *lost);
  } else if (const auto* rotated = std::get_if<node::KeyRotated>(&event)) {
    tell_rotated(*rotated);
  } else if (const auto* ended = std::get_if<node::IdentityEnded>(&event)) {
    tell_ended(*ended);
  } else if (const auto* gossiped = std::get_if<node::Gossiped>(&event)) {
    members_.note(gossiped->event);
    cluster_.handle(gossiped->event);
  }
}

// ---- reading ----

void ControlApi::status(const Responder& responder) {
  json out = status_json(daemon_.node().look().status(io::now()), daemon_.facts());
  out["routes"] = routes_.rows();
  master_.complete(out);
  responder.ok(dump(out));
}

void ControlApi::peers(const Responder& responder) {
  json rows = json::array();
  for (const PeerInfo& peer : daemon_.node().look().status(io::now()).peers) {
    rows.push_back(peer_json(peer, daemon_.rates().of(peer)));
  }
  responder.ok(dump({{"v", 1}, {"peers", std::move(rows)}}));
}

void ControlApi::hubs(const Responder& responder) {
  json rows = json::array();
  for (const auto& hub : daemon_.node().look().status(io::now()).hubs)
    rows.push_back(hub_json(hub));
  json out{{"v", 1}, {"hubs", std::move(rows)}, {"full_disks", json::array()}};
  for (const Error& full : DiskTag::troubles(daemon_.node()))
    out["full_disks"].push_back(full.text);
  master_.complete(out);
  responder.ok(dump(out));
}

void ControlApi::why(const std::string& peer, const Responder& responder) {
  const auto id = resolve_other(daemon_.node(), peer);
  if (!id) return responder.fail(id.error());
  const PeerInfo info = info_of(daemon_.node(), *id);
  json attempts = json::array();
  for (const Attempt& attempt : daemon_.node().look().why(io::now(), *id)) {
    attempts.push_back(attempt_json(attempt));
  }
  json out{{"v", 1},
           {"peer", peer_name_json(info)},
           {"path", path_json(info.path)},
           {"loss", info.path.loss ? json(*info.path.loss) : json()},
           {"repair", repair_json(info.repair)},
           {"refused", access_.refusals(info.name)},
           {"attempts", std::move(attempts)}};
  const std::vector<node::HubStatus> hubs = daemon_.node().look().status(io::now()).hubs;
  if (const auto rate = daemon_.node().hub_rates().rate_to(*id)) {
    out["relay_rate"] = *rate * 8;
  }
  if (info.state == PeerState::kDown) out["away"] = away_json(info, hubs);
  const auto hub = std::ranges::find(hubs, *id, &node::HubStatus::id);
  if (hub != hubs.end()) out["hub"] = hub_json(*hub);
  responder.ok(dump(out));
}

// Answers `events` and `log`.
void ControlApi::lines(const control_api::LineRing& ring, const json& body,
                       const Responder& responder) {
  ring.stream(responder, {.follow = body.value("follow", false),
                          .last = body.value("last", control_api::LineRing::kLinesMax)});
}

// ---- changes ----

// A person says where the hubs are now (`ginnel hub moved`).
void ControlApi::look_for_hubs(const json& body, const Responder& responder) {
  std::vector<Endpoint> places;
  for (const std::string& text : texts_at(body, "at")) {
    if (const auto at = Endpoint::parse(text)) places.push_back(*at);
  }
  if (places.empty()) return responder.fail(control_api::malformed());
  const auto begun = daemon_.node().look_for_hubs(io::now(), places);
  begun ? responder.ok(R"({"v":1})") : responder.fail(begun.error());
}

void ControlApi::reload(const Responder& responder) {
  const auto plan = daemon_.reload();
  if (!plan) return responder.fail(plan.error());
  responder.ok(dump({{"v", 1}, {"changed", plan->changed}, {"restart", plan->restart}}));
}

void ControlApi::leave(const Responder& responder) {
  responder.ok(R"({"v":1})");
  daemon_.leave();
}

// The answer is sent when the new key is certified, stored and in use.
void ControlApi::rotate_key(const Responder& responder) {
  const auto entropy = io::entropy();
  if (!entropy) return responder.fail(entropy.error());
  Rng rng(*entropy);
  const auto begun = daemon_.node().certificate().rotate_session_key(
      io::now(), crypto::SessionSecret::generate(rng));
  if (!begun) return responder.fail(begun.error());
  rotating_ = responder;
}

void ControlApi::tell_rotated(const node::KeyRotated& rotated) {
  if (!rotating_) return;
  const Responder responder = *std::exchange(rotating_, std::nullopt);
  if (rotated.error) return responder.fail(*rotated.error);
  const node::PeerRecord& self = daemon_.node().self();
  const auto key = control::key_hash(crypto::IdentityPublic(self.session_key.bytes()));
  responder.ok(dump({{"v", 1}, {"id", self.id.text()}, {"fingerprint", to_hex(bytes_of(key))}}));
}

// Tells the hubs that this identity ends. The answer is sent when one of them has confirmed it, or
// when none did.
void ControlApi::forget(const Responder& responder) {
  forgetting_.push_back(responder);
  daemon_.node().leave_for_good(io::now());
}

void ControlApi::tell_ended(const node::IdentityEnded& ended) {
  for (const Responder& responder : std::exchange(forgetting_, {})) {
    if (ended.error) {
      responder.fail(*ended.error);
    } else {
      responder.ok(R"({"v":1})");
    }
  }
}

// ---- stock WireGuard ----

void ControlApi::wg_show(const Responder& responder) {
  const std::string key = daemon_.node().look().status(io::now()).session_key;
  responder.ok(dump({{"v", 1}, {"public_key", key}, {"port", daemon_.port()}}));
}

}  // namespace ginnel::runtime

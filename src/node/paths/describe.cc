// Describes paths for `status` and `why`.
#include "node/paths/path_manager.h"

namespace ginnel::node {

std::string PathManager::relay_name(PathId path) const {
  const Session* hub = find(relay_hub(path));
  const Peer* via = hub && hub->id ? directory_.find(*hub->id) : nullptr;
  return via ? via->record.name : "";
}

PathInfo PathManager::info(Instant now, const Session& session) const {
  PathInfo out;
  if (!session.has_key_pair || !session.route) return out;
  if (sessions_.is_signaling_only(session))
    return {.reason = std::string(path::reason_code(path::Reason::kRelayOff))};
  out.rtt = rtt(session);
  out.mtu = mtu_to(session);
  if (session.path.agent) {
    out.reason = std::string(path::reason_code(session.path.agent->reason()));
    if (session.path.agent->reason() == path::Reason::kOk) out.reason.clear();
    if (const auto* path = session.path.agent->active_path()) out.loss = path->monitor.loss(now);
  } else if (session.has_detour()) {
    out.reason = path::reason_code(path::Reason::kRelayBetter);
  }
  if (session.is_to_hub() && !out.loss) out.loss = session.loss(now);
  if (is_relay_path(session.route->path)) {
    out.kind = sessions_.egresses_over_tcp(session) ? PathKind::kRelayTcp : PathKind::kRelayUdp;
    out.via = relay_name(session.route->path);
    return out;
  }
  out.endpoint = session.route->endpoint.text();
  if (session.uses_path(kTcp)) {
    out.kind = PathKind::kDirectTcp;
    return out;
  }
  if (session.path.agent && session.path.agent->selected()) {
    out.kind = session.path.agent->kind();
    return out;
  }
  const bool is_lan =
      !session.wg_client && local_endpoints_.is_local(session.route->endpoint.address);
  out.kind = is_lan ? PathKind::kLan : PathKind::kDirect;
  return out;
}

std::vector<Attempt> PathManager::attempts(Instant now, const Session& session) const {
  if (!session.path.agent) {  // there is only one path
    const PathInfo path = info(now, session);
    if (path.kind == PathKind::kNone) return {};
    return {{.local = "",
             .remote = path.via.empty() ? path.endpoint : path.via,
             .kind = std::string(path_kind_name(path.kind)),
             .result = std::string(path::attempt_result_name(path::AttemptResult::kSelected)),
             .reason = std::string(path::reason_code(path::Reason::kOk)),
             .fix = "",
             .at = to_time_point(wall(now))}};
  }
  std::vector<Attempt> out;
  // Suggest no fixes once a direct path works.
  const bool direct = session.path.agent->reason() == path::Reason::kOk ||
                      session.path.agent->reason() == path::Reason::kRelayBetter;
  for (const path::Attempt& attempt : session.path.agent->attempts()) {
    const bool relayed = is_relay_path(attempt.path);
    const Session* hub = relayed ? find(relay_hub(attempt.path)) : nullptr;
    const PathKind kind =
        hub && sessions_.egresses_over_tcp(*hub) ? PathKind::kRelayTcp : attempt.kind;
    out.push_back({.local = attempt.local.port != 0 ? attempt.local.text() : "",
                   .remote = relayed ? relay_name(attempt.path) : attempt.remote.text(),
                   .kind = std::string(path_kind_name(kind)),
                   .result = std::string(path::attempt_result_name(attempt.result)),
                   .reason = std::string(path::reason_code(attempt.reason)),
                   .fix = direct ? "" : std::string(path::reason_hint(attempt.reason)),
                   .at = to_time_point(wall(now) + (attempt.at - now)),
                   .remedy = direct ? Remedy{} : path::reason_remedy(attempt.reason)});
    if (attempt.reason == path::Reason::kRelayOff && !sessions_.is_signaling_only(session))
      out.back().fix.clear();  // another path carries the traffic
    if (direct || attempt.reason != path::Reason::kSymmetricNat) continue;
    if (config_.port_search && !session.path.agent->is_peer_search_disabled()) continue;
    out.back().fix = std::string("port search is off on ") +
                     (config_.port_search ? "the peer" : "this node") +
                     ": set punch.search = true, or forward a UDP port (node.public)";
  }
  return out;
}

std::vector<PathCost> PathManager::comparison(Instant now, const Session& session) const {
  if (!session.path.agent) return {};
  std::vector<PathCost> out;
  for (const path::Measurement& path : session.path.agent->measurements(now)) {
    out.push_back({.via = path.path == kSocket ? "" : relay_name(path.path),
                   .rtt = path.rtt,
                   .loss = path.loss,
                   .cost = path::path_cost(path.rtt, path.loss),
                   .age = now - path.at,
                   .is_selected = session.uses_path(path.path),
                   .carries_less = path.carries_less});
  }
  return out;
}

}  // namespace ginnel::node

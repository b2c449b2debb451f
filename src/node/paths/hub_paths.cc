// What differs for a session with a hub, which must cost nothing while it is idle.
//
// The node has a path agent only while there is something to select. The hub has none, like a lite
// implementation of ICE (RFC 8445 section 2.5): it answers probes and follows the node. Two hubs
// each act as the node.
#include "node/paths/path_manager.h"

namespace ginnel::node {
namespace {

// A detour outlasts the application's traffic by this long.
constexpr Nanoseconds kHubDetourLinger = 30s;
// The agent then stays silent, but remembers its measurements and hold-downs.
constexpr Nanoseconds kHubAgentLinger = 15min;
// Between probes of the addresses that have not responded.
constexpr Nanoseconds kHubRoundInterval = 30s;
// The node measures a working direct path twice per second during a detour.
constexpr Nanoseconds kAvoidedPathLifetime = 3s;

enum class HubDemand {
  kNone,
  kCheck,      // only an overdue heartbeat causes probes
  kBetterPath  // the session is relayed or carries data
};

HubDemand demand_of(Instant now, const Session& hub) {
  if (!hub.is_to_online_hub() || !hub.has_key_pair) return HubDemand::kNone;  // HubClient dials
  if (hub.uses_path(kTcp)) return HubDemand::kNone;  // TransportManager checks UDP
  if (!hub.is_direct() || hub.last_data() > now - kHubDetourLinger) return HubDemand::kBetterPath;
  if (hub.last_data() > now - kHubAgentLinger) return HubDemand::kCheck;
  return hub.is_heartbeat_overdue(now) ? HubDemand::kCheck : HubDemand::kNone;
}

}  // namespace

// --- The node's side

void PathManager::review(Instant now, Session& session) {
  // On the hub's side of a detour, the node's direct route is known only from the MEASURE frames
  // that arrive on it. When those stop, it may be dead.
  if (!has_agent(session) && now - session.path.measured_at > kAvoidedPathLifetime)
    session_control_->set_direct_route(now, session, std::nullopt);
  if (!session.is_to_hub()) return;
  const HubDemand demand = demand_of(now, session);
  if (demand == HubDemand::kNone) return close(now, session);
  if (!has_agent(session)) open_to_hub(now, session);
  path::PathAgent& agent = *session.path.agent;
  if (session.is_heartbeat_overdue(now) && agent.active_path())
    agent.active_path()->monitor.expect_reply(now);
  if (demand != HubDemand::kBetterPath) return;
  agent.probe_candidates(now, std::max(kHubRoundInterval, idle_.discovery_backoff()));
}

// The agent takes over the route and what is known of its MTU.
void PathManager::open_to_hub(Instant now, Session& hub) {
  path::PathAgent& agent = create_agent(now, hub);
  if (hub.uses_path(kSocket)) {
    agent.set_local_subnets(local_endpoints_.local_subnets());
    agent.adopt(now, hub.route->endpoint);
    agent.active_path()->mtu = hub.path.mtu_search
                                   ? *hub.path.mtu_search
                                   : path::MtuSearch(local_endpoints_.interface_mtu());
  }
  refresh(now, hub);
}

// Heartbeats are no reason to compare paths, but the hub needs MEASURE throughout a detour.
Instant PathManager::used_at(Instant now, const Session& session) {
  if (session.is_to_hub()) {
    const Instant last = session.last_data();
    return session.has_detour() ? std::min(now, last + kHubDetourLinger) : last;
  }
  const Instant received{session.traffic->last_received_ns.load(std::memory_order_relaxed)};
  return std::max(session.last_used.value_or(received), received);
}

// --- The hub's side

std::size_t PathManager::answer_probe(Instant now, Session& session, const wireguard::Route& from,
                                      const wire::Frame& frame, Bytes response) {
  if (frame.type == wire::FrameType::kProbe) {
    const auto probe = out_.parsed(wire::parse<path::Probe>(frame.body));
    if (!probe) return 0;
    // The node nominates a relay when its direct path has failed.
    if (probe->nominate) session_control_->set_direct_route(now, session, std::nullopt);
    return wire::write_frame(
        path::response_to(*probe, from.path, from.endpoint, sealed_size(frame)), response);
  }
  if (frame.type != wire::FrameType::kMeasure) {
    out_.count_drop(DropReason::kPathProbe);  // a response, but no probe was sent
    return 0;
  }
  const auto measure = out_.parsed(wire::parse<path::Measure>(frame.body));
  if (!measure) return 0;
  if (from.path == kSocket) {
    session.path.measured_at = now;
    session_control_->set_direct_route(now, session, from);
  }
  return wire::write_frame(
      path::MeasureAck{measure->sequence, config_.prefer, traffic_of(now, session)}, response);
}

// As in QUIC (RFC 9000 section 9.3), any packet but a probe shows the peer's new address. Unlike
// there, the address is not validated, so a copy that overtakes its original moves the session too.
// Packets on a relayed and a direct path overtake each other, so moves between those wait for a
// heartbeat.
void PathManager::follow_source(Instant now, Session& session, const wireguard::Route& from) {
  if (has_agent(session) || session.route == from) return;
  const bool is_relayed = is_relay_path(from.path);
  // The traffic of a WireGuard client could be hijacked by wrapping its packets in a relay header.
  if (session.wg_client) {
    if (is_relayed) return;
  } else if (session.is_to_hub()) {
    // A handshake from the hub ends the dialing, although its own addresses may be blocked.
    const bool is_registering = is_relayed && !session.is_to_online_hub();
    const bool may_follow =
        is_registering && std::ranges::count(relays_of(session), from.path, &path::Relay::path) > 0;
    if (is_relayed && !may_follow) return;
  } else if (session.id && registered_->is_registered(*session.id)) {
    if (is_relayed || session.is_relayed()) return;
  }
  session_control_->set_route(now, session, from);
}

void PathManager::follow_frame(Instant now, Session& session, const wireguard::Route& from,
                               const wire::Frame& frame) {
  switch (frame.type) {
    case wire::FrameType::kHello: session.path.heartbeat_sequence = 0; break;
    case wire::FrameType::kRegister:
      if (session.path.heartbeat_sequence > 0) return;  // a heartbeat may have overtaken it
      break;
    case wire::FrameType::kHeartbeat: {
      const auto heartbeat = wire::parse<wire::Heartbeat>(frame.body);
      // An older heartbeat that arrives late on a slow path must not move the session back there.
      if (!heartbeat || heartbeat->sequence < session.path.heartbeat_sequence) return;
      session.path.heartbeat_sequence = heartbeat->sequence;
      break;
    }
    default: return;
  }
  // While a hub restarts, its direct path looks dead, so the session may move to a relay that the
  // new process cannot use yet. Its HELLO on the direct path shows that the path was not at fault.
  const bool is_direct_hello = frame.type == wire::FrameType::kHello && from.path == kSocket;
  if (is_direct_hello && session.is_to_hub() && session.is_relayed()) {
    close(now, session);
  } else if (has_agent(session) || session.is_to_online_hub() || session.route == from) {
    return;
  }
  if (session.path.mtu_search) session.path.mtu_search->expire(now);
  session_control_->set_route(now, session, from);
}

}  // namespace ginnel::node

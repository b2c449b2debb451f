#include "node/paths/path_manager.h"

#include <algorithm>
#include <map>

#include "node/core/ping_ids.h"

namespace ginnel::node {
namespace {

// Returns 0 if IP packets are unmanaged: the congestion controller then cannot drain the queue.
std::uint32_t drained_rtt_us(Instant now, const Session& session) {
  const Instant ip_sent{session.traffic->last_sent_ns.load(std::memory_order_relaxed)};
  if (!session.is_managed() && ip_sent > now - 1s) return 0;
  return static_cast<std::uint32_t>(session.link()->path().stats().min_rtt / 1us);
}

}  // namespace

void PathManager::open(Instant now, Session& session) {
  if (session.is_closed || session.path.agent || !session.id || session.wg_client) return;
  if (config_.hub || session.is_to_hub()) return;  // see review()
  create_agent(now, session);
  refresh(now, session);
}

void PathManager::close(Instant now, Session& session) {
  if (!session.path.agent) return;
  if (session.path.mtu_search && mtu_search(session) && !session.has_detour())
    *session.path.mtu_search = *mtu_search(session);
  sessions_.retire(std::move(session.path.agent));
  if (session.default_route() != session.route) {
    session_control_->set_route(now, session, *session.default_route());
    session.expedite_heartbeat(now);
  }
  session_control_->set_direct_route(now, session, std::nullopt);
  publish_mtu(session);
}

path::PathAgent& PathManager::create_agent(Instant now, Session& session) {
  path::Config config;
  config.mtu_bytes = local_endpoints_.interface_mtu();
  config.preference = config_.prefer;
  config.is_to_hub = session.is_to_hub();
  if (config.is_to_hub) config.keepalive = config.idle_after = 24h;  // heartbeats keep it open
  // A hub has no agent for an ordinary node, so that node leads. Otherwise both ends have one, and
  // the lower Id leads.
  config.is_leader = (session.is_to_hub() && !config_.hub) || self_.id < *session.id;
  config.punch = config_.punch;
  config.measurement_budget = &measurement_budget_;
  config.overlay = local_endpoints_.overlay();
  session.path.agent = std::make_unique<path::PathAgent>(now, config, budget_, rng_.fork("path"));
  return *session.path.agent;
}

// Orders by RTT to the hub, as an estimate until the paths are measured. Ties favor fewer relay
// hops.
std::vector<path::Relay> PathManager::relays_to(const Id& id) const {
  std::multimap<std::pair<Nanoseconds, std::size_t>, path::Relay> found;
  const Peer* peer = directory_.find(id);
  if (!peer) return {};
  for (const auto& [hub, entry] : peer->hubs) {
    const Session* via = find(hub);
    const bool relays = via && via->is_to_online_hub() && via->route;
    if (entry.relay_index == 0 || !relays) continue;
    const wireguard::Route route = to_route(RelayHop{via->handle, relay::Index(entry.relay_index)});
    found.emplace(
        std::pair(via->rtt().value_or(Nanoseconds::max()), overhead_to(route)),
        path::Relay{.path = route.path,
                    .endpoint = route.endpoint,
                    .overhead_bytes = overhead_to(route),
                    .rate = sessions_.is_signaling_only(*via) ? 0 : via->path.relay_rate});
  }
  std::vector<path::Relay> out;
  for (const auto& [order, relay] : found) out.push_back(relay);
  std::stable_partition(out.begin(), out.end(),
                        [](const path::Relay& relay) { return relay.carries_traffic(); });
  return out;
}

std::vector<path::Relay> PathManager::relays_of(const Session& session) const {
  static_assert(kHubRelaysPerSession + kPeerRelaysPerSession <= path::PathAgent::kRelaysMax);
  std::vector<path::Relay> out = relays_to(session.expected_id().value_or(Id()));
  // A hub is at most one relay away, and does not relay to the peer through which it is reached.
  std::erase_if(out, [&](const path::Relay& relay) {
    const Session& via = *find(relay_hub(relay.path));
    return !via.is_direct() && (session.is_to_hub() || &sessions_.first_hop(via) == &session);
  });
  out.resize(std::min(out.size(), kHubRelaysPerSession));
  for (const RelayBinding& binding : session.relay.bindings) {
    const Session* via = find(binding.via);
    if (!via || !via->can_relay() || binding.peer_index == relay::Index(0)) continue;
    const wireguard::Route route = to_route(RelayHop{via->handle, binding.peer_index});
    out.push_back({.path = route.path,
                   .endpoint = route.endpoint,
                   .overhead_bytes = overhead_to(route),
                   .is_hub = false,
                   .rate = via->path.relay_rate});
  }
  return out;
}

void PathManager::refresh_relays(Instant now, Session& session) {
  if (!session.path.agent || !session.id) return;
  session.path.agent->set_relays(now, relays_of(session));
  process_events(now, session);
}

void PathManager::refresh(Instant now, Session& session) {
  if (!session.path.agent || !session.id) return;
  path::PathAgent& agent = *session.path.agent;
  agent.set_local_subnets(local_endpoints_.local_subnets());
  agent.set_tunnels(now, local_endpoints_.tunnels());
  agent.set_udp_blocked(local_endpoints_.is_udp_blocked());
  agent.set_local_candidates(now, local_endpoints_.punch_candidates(),
                             local_endpoints_.nat_class());
  std::vector<path::Relay> relays = relays_of(session);
  if (!agent.selected()) {
    // Start with the relay that carried the handshake: an idle node is slow to notice a dead hub.
    std::stable_partition(relays.begin(), relays.end(),
                          [&](const path::Relay& relay) { return session.uses_path(relay.path); });
  }
  agent.set_relays(now, relays);
  if (session.is_to_hub()) {
    agent.set_hub_endpoints(now, session.hub_endpoints());
    return process_events(now, session);
  }
  std::vector<path::Candidate> remote;
  if (const Peer* peer = directory_.find(*session.id)) {
    for (const auto& [hub, entry] : peer->hubs) {
      std::ranges::copy(directory_.network_info(*peer, hub).candidates, std::back_inserter(remote));
    }
  }
  agent.set_remote_candidates(now, remote);
  process_events(now, session);
}

void PathManager::refresh_all(Instant now) {
  for (const auto& [handle, session] : sessions_.all()) refresh(now, *session);
}

void PathManager::process_events(Instant now, Session& session) {
  if (!session.path.agent) return;
  path::PathAgent& agent = *session.path.agent;
  if (session.is_to_hub()) {
    std::optional<wireguard::Route> direct;
    if (agent.has_direct_path()) direct = {kSocket, agent.default_path()->endpoint};
    session_control_->set_direct_route(now, session, direct);
  }
  while (const auto event = agent.poll_event()) {
    if (const auto* selected = std::get_if<path::PathSelected>(&*event)) {
      const wireguard::Route route{selected->selected.path, selected->selected.endpoint};
      if (session.route != route) session.expedite_heartbeat(now);
      // Sparse traffic lets the node idle, but a move may be the first sign of a failed uplink.
      if (session.last_data() > now - 5s) idle_.record_use(now);
      session_control_->set_route(now, session, route);
    }
    if (session.id) emit(PeerChanged{*session.id});
  }
  publish_mtu(session);
  wake(session);
}

void PathManager::handle_frame(Instant now, Session& session, const wireguard::Route& from,
                               const wire::Frame& frame, const Address& reply_source) {
  if (!session.path.agent || from.path == kTcp) return out_.count_drop(DropReason::kNotReady);
  Result<void, path::Drop> handled;
  switch (frame.type) {
    case wire::FrameType::kCallMeMaybe:
      handled = session.path.agent->handle_call_me_maybe(now, frame.body);
      break;
    case wire::FrameType::kProbe:
      handled = session.path.agent->handle_probe(now, from.path, from.endpoint, frame.body,
                                                 sealed_size(frame), reply_source);
      break;
    case wire::FrameType::kProbeResponse:
      handled =
          session.path.agent->handle_probe_response(now, from.path, from.endpoint, frame.body);
      break;
    case wire::FrameType::kMeasure:
      report_traffic(now, session);
      handled = session.path.agent->handle_measure(now, from.path, from.endpoint, frame.body,
                                                   reply_source);
      break;
    case wire::FrameType::kMeasureAck:
      report_traffic(now, session);
      handled = session.path.agent->handle_measure_ack(now, from.path, from.endpoint, frame.body);
      break;
    default: return;
  }
  // Late and repeated responses are part of probing.
  if (!handled && handled.error() != path::Drop::kUnknownTransaction &&
      handled.error() != path::Drop::kReplayed)
    out_.count_drop(DropReason::kPathProbe);
  process_events(now, session);
}

std::optional<Transmit> PathManager::poll(Instant now, Session& session, Bytes plaintext) {
  if (!session.path.agent) return std::nullopt;
  if (!session.is_ready()) {
    // Probes that wait for a delayed HELLO would count that time as their RTT.
    while (session.hello.is_unanswered() && session.path.agent->poll_transmit(now, plaintext))
      continue;
    return std::nullopt;
  }
  const auto transmit = session.path.agent->poll_transmit(now, plaintext);
  // The peer infers loss from gaps in our packet counters, and a probe to an unvalidated address
  // usually leaves one. Such probes are noted, except among the first packets of a session, whose
  // loss the peer does not measure.
  const auto is_measured = [](const wireguard::KeyPair* pair) {
    return pair->messages_sent() >= kTunables.meter.packets_min;
  };
  if (transmit && transmit->path == kSocket && !session.path.agent->is_validated(transmit->to) &&
      std::ranges::any_of(session.key_pairs, is_measured))
    session.path.stray_probes.on_sent(session.key_pairs);
  // A path may fail because our NAT mapping has changed, which the hubs must learn before they can
  // relay.
  const path::ProbedPath* active =
      transmit && session.id ? session.path.agent->active_path() : nullptr;
  // The path is about to be declared dead, perhaps because our NAT mapping has changed. The hubs
  // would then relay to the old mapping, so a packet to each of them updates it before the
  // failover.
  if (active && active->monitor.unanswered() > 1 && active->monitor.deadline(400ms) <= now &&
      active->monitor.deadline() > now) {
    for (const path::Relay& relay : relays_to(*session.id))
      sessions_.push_frame(*find(relay_hub(relay.path)), wire::Ping{.id = kLivenessProbeId});
  }
  process_events(now, session);
  return transmit;
}

void PathManager::handle_sent(Instant now, Instant sent, Session& session) {
  if (!session.path.agent) return;
  if (session.is_to_hub() && session.last_data() < now - 1s) return;  // only control traffic
  session.path.agent->request_direct(now);
  session.path.agent->handle_sent(sent, session.route->path, session.route->endpoint);
  process_events(now, session);
}

bool PathManager::is_quiet(Instant now, const Session& session) {
  if (!has_agent(session) || !session.path.agent->is_sparse(now)) return false;
  // Replacing a path that has failed takes the help of the hubs.
  const path::ProbedPath* const active = session.path.agent->active_path();
  return active && !session.uses_path(kTcp) && active->monitor.health(now) == path::Health::kAlive;
}

void PathManager::handle_acks(Instant now, Session& session) {
  if (!has_agent(session) || !session.link() || session.uses_path(kTcp)) return;
  session.path.agent->handle_acked(now, session.link()->path().smoothed_rtt());
}

std::optional<Nanoseconds> PathManager::rtt(const Session& session) const {
  const path::ProbedPath* path = session.path.agent ? session.path.agent->active_path() : nullptr;
  if (path && path->monitor.rtt()) return path->monitor.rtt();
  return session.rtt() || session.path.rtt == 0ns ? session.rtt() : session.path.rtt;
}

void PathManager::handle_link_reports(Session& session,
                                      const std::vector<wire::LinkReport>& links) const {
  const auto link = std::ranges::find(links, self_.id, &wire::LinkReport::peer);
  if (link != links.end()) session.path.rtt = std::min<Nanoseconds>(1us * link->rtt_us, 5s);
}

void PathManager::handle_rate_advice(Instant now, Session& relay, ConstBytes body) {
  const auto advice = wire::parse<wire::RelayRate>(body);
  if (!advice) return;
  double rate = advice->is_limited() ? static_cast<double>(advice->max_rate) : path::kUnlimitedRate;
  if (*advice == wire::kRelayOff && relay.is_to_hub()) rate = 0;
  if ((rate == 0) != (relay.path.relay_rate == 0)) out_.paths_changed();
  // The bindings of a peer relay are refreshed periodically.
  if (std::exchange(relay.path.relay_rate, rate) != rate && relay.is_to_hub()) refresh_all(now);
}

void PathManager::report_traffic(Instant now, Session& session) {
  if (!session.path.agent || !session.is_ready()) return;
  session.path.agent->set_preference(config_.prefer);  // these may have been reloaded
  session.path.agent->set_punch(config_.punch);
  session.path.agent->set_search(config_.port_search);
  // Traffic over TCP counts toward the budget, but uses none of the agent's paths.
  const Instant used =
      session.uses_path(kTcp) ? Instant{dataplane::PeerCounters::kNever} : used_at(now, session);
  session.path.agent->set_traffic(now, used, traffic_of(now, session));
}

path::Traffic PathManager::traffic_of(Instant now, const Session& session) const {
  const bool is_saturated = session.link() && now - session.link()->path().saturated_at() <= 1s;
  // A transfer that repair has left to its own congestion control still needs trials.
  const SessionLoad* load = session.repair ? session.repair->load.get() : nullptr;
  const bool has_bulk = load && load->step_aside.is_path_limited();
  path::Traffic traffic{is_saturated || has_bulk, session.tx_total(), session.rx_total()};
  if (is_saturated) traffic.min_rtt_us = drained_rtt_us(now, session);
  return traffic;
}

std::optional<Nanoseconds> PathManager::lead_over_route(const Session& session,
                                                        const wireguard::Route& from) {
  if (!session.path.agent || session.uses_path(from.path)) return std::nullopt;
  return session.path.agent->lead_of(from.path);
}

void PathManager::handle_received(Instant now, Session& session, const wireguard::Route& from) {
  if (!session.path.agent) return;
  session.path.agent->handle_authenticated(now, from.path, from.endpoint);
  process_events(now, session);
}

void PathManager::handle_timeout(Instant now, Session& session) {
  if (!session.path.agent) return;
  session.path.agent->handle_timeout(now);
  process_events(now, session);
}

std::optional<Instant> PathManager::next_deadline(const Session& session) const {
  const auto mtu_probe = next_mtu_probe(session);
  return session.path.agent ? earlier(session.path.agent->next_timeout(), mtu_probe) : mtu_probe;
}

// --- Change notifications

void PathManager::network_changed(Instant now) {
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->path.agent) session->path.agent->network_changed(now);
    refresh(now, *session);
  }
}

void PathManager::uplink_changed(Instant now, Session& session) {
  if (session.path.agent) session.path.agent->uplink_changed(now);
  process_events(now, session);
}

void PathManager::interface_mtu_changed() {
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->path.agent)
      session->path.agent->set_interface_mtu(local_endpoints_.interface_mtu());
    wake(*session);
  }
}

void PathManager::set_probe_rate(std::uint32_t probes_per_second) {
  budget_.set_options({.probes_per_second = probes_per_second});
}

}  // namespace ginnel::node

#include "node/paths/tcp_fallback/transport_manager.h"

namespace ginnel::node {

TransportManager::Link& TransportManager::ensure_link(Instant now, const Session& session) {
  const auto [it, is_new] = links_.try_emplace(session.handle);
  Link& link = it->second;
  if (!is_new) return link;
  if (session.route && session.route->path != kTcp) link.udp = session.route;
  link.since = now;
  link.counted_bytes = session.tx_total() + session.rx_total();
  return link;
}

TransportManager::Link* TransportManager::find_link(const Session& session) {
  const auto found = links_.find(session.handle);
  return found == links_.end() ? nullptr : &found->second;
}

const TransportManager::Link* TransportManager::find_link(const Session& session) const {
  const auto found = links_.find(session.handle);
  return found == links_.end() ? nullptr : &found->second;
}

void TransportManager::remove(wireguard::PeerHandle session) {
  links_.erase(session);
  pending_.erase(session);
}

// --- Route selection

std::optional<wireguard::Route> TransportManager::route_of(const Link& link) {
  const bool use_tcp = link.tcp && (link.mode != Mode::kUdp || !link.udp);
  return use_tcp ? wireguard::Route{kTcp, *link.tcp} : link.udp;
}

// A single packet never switches the transport, since it may be a check or have been delayed.
wireguard::Route TransportManager::select_route(const Session& session,
                                                const wireguard::Route& proposed) {
  Link* const link = find_link(session);
  if (link && proposed.path != kTcp) link->udp = proposed;
  if (const auto route = link ? route_of(*link) : std::nullopt) return *route;
  return proposed.path == kTcp ? session.route.value_or(proposed) : proposed;
}

void TransportManager::follow(Instant now, Session& session, const wireguard::Route& from) {
  const bool by_tcp = from.path == kTcp;
  // A hub that has restarted may be reachable only over a new connection.
  const bool agent_decides = PathManager::has_agent(session) && !(by_tcp && session.is_to_hub());
  if (session.wg_client || agent_decides || is_relay_path(from.path)) return;
  if (!by_tcp && !find_link(session)) return;
  Link& link = ensure_link(now, session);
  if (by_tcp && link.tcp != from.endpoint) set_connection(now, link, from.endpoint);
  if (!by_tcp) link.udp = from;
  link.failure.reset();
  const Mode mode = by_tcp ? std::max(link.mode, Mode::kTcpFallback) : Mode::kUdp;
  if (link.selector) link.selector->follow(now, mode);
  set_mode(now, session, link, mode);
}

void TransportManager::set_mode(Instant now, Session& session, Link& link, Mode mode) {
  if (std::exchange(link.mode, mode) != mode) link.since = now;
  if (const auto route = route_of(link)) session_control_->set_route(now, session, *route);
}

void TransportManager::set_connection(Instant now, Link& link, const Endpoint& connection) {
  link.tcp = connection;
  link.timestamp = 0;
  link.last_tcp_activity = now;
  link.failure.reset();
  if (link.selector) link.selector->handle_open(now);
}

void TransportManager::drop_connection(Instant now, Session& session, Link& link) {
  link.tcp.reset();
  if (link.mode != Mode::kUdp) link.failure = path::Reason::kTcpClosed;
  if (link.selector) link.selector->handle_closed(now);
  set_mode(now, session, link, Mode::kUdp);
}

void TransportManager::network_changed(Instant now) {
  for (auto& [handle, link] : links_) {
    link.observed.reset();
    if (link.selector) link.selector->network_changed(now);
  }
}

void TransportManager::uplink_changed(Instant now, Session& session) {
  Link* const link = find_link(session);
  if (!link) return;
  if (link->tcp) link->dialed.push_back(*link->tcp);
  for (const Endpoint& at : std::exchange(link->dialed, {}))
    commands_.push_back({Command::Kind::kClose, at});
  drop_connection(now, session, *link);
  next_tick_ = now;
}

// --- Driver API

std::optional<Transmit> TransportManager::poll(const Session& session, Bytes plaintext) {
  const auto queue = pending_.find(session.handle);
  if (queue == pending_.end()) return std::nullopt;
  const PendingFrame next = std::move(queue->second.front());
  queue->second.pop_front();
  if (queue->second.empty()) pending_.erase(queue);
  if (next.frame.size() > plaintext.size()) return std::nullopt;
  std::ranges::copy(next.frame, plaintext.begin());
  return Transmit{.path = next.route.path, .to = next.route.endpoint, .size = next.frame.size()};
}

void TransportManager::handle_report(Instant now, const tcp_fallback::TcpEvent& report) {
  using Kind = tcp_fallback::TcpEvent::Kind;
  if (report.kind == Kind::kOpen) hub_client_.fetch_over_tcp(now, report.to);
  for (auto& [handle, link] : links_) {
    if (link.tcp == report.to) {
      if (report.kind == Kind::kClosed) drop_connection(now, *find(handle), link);
    } else if (!link.tcp && std::ranges::count(link.dialed, report.to) > 0) {
      if (report.kind == Kind::kOpen) handle_open(now, *find(handle), link, report.to);
      if (report.kind == Kind::kClosed) link.failure = std::max(link.failure, {report.reason});
    }
  }
}

// A connection to a peer must pass a check before it is used. A connection to a hub is used
// immediately, because the hub may have restarted and lost the session keys that it needs to
// respond to a check.
void TransportManager::handle_open(Instant now, Session& session, Link& link, const Endpoint& to) {
  if (!link.selector) return send(session, {kTcp, to}, tcp_fallback::CheckAck{});
  if (!session.is_to_hub()) {
    return send(session, {kTcp, to}, tcp_fallback::Check{static_cast<std::uint64_t>(now.ns)});
  }
  const bool needs_keys = !session.is_to_online_hub() || link.failure;
  set_connection(now, link, to);
  run_selector(now, session, link);
  if (!needs_keys || session.is_backing_off()) return;
  device_.start_handshake(now, session.handle);
  device_.expedite_handshake(now, session.handle);
}

// --- Trials

bool TransportManager::can_try_tcp(const Session& session) const {
  const Link* const link = find_link(session);
  if (!link || !link->selector || !session.uses_path(kSocket)) return false;
  return !session.route->endpoint.address.is_loopback();
}

std::optional<wireguard::Route> TransportManager::connect(Instant now, Session& session) {
  Link& link = *find_link(session);
  link.selector->request_connection(now);
  run_selector(now, session, link);
  if (!link.tcp || !link.selector || !link.selector->tcp_rtt()) return std::nullopt;
  return wireguard::Route{kTcp, *link.tcp};
}

void TransportManager::handle_trial_result(Instant now, Session& session, bool is_tcp_faster) {
  Link* const link = find_link(session);
  if (link && link->selector) link->selector->handle_trial_result(now, is_tcp_faster);
}

}  // namespace ginnel::node

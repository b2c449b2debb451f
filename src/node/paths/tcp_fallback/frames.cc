// Connectivity checks and TCP hole punching:
//
//   leader                                     follower
//     | DIAL_ME, over the current path ---------> |
//     |                                X <-- SYN  |   opens its NAT; done if the leader's is open
//     | <-------------------------------- DIAL_ME |
//     | SYN ------------------------------------> |   simultaneous open (RFC 9293 section 3.5)
//     | CHECK ----------------------------------> |
//     | <-------------------------------- CHECK_ACK |   authenticates the connection
#include "node/core/route.h"
#include "node/paths/tcp_fallback/transport_manager.h"

namespace ginnel::node {
namespace {

// Rate limit on peer-requested dials.
constexpr Nanoseconds kDialInterval = 2s;
// Above this loss rate, ACKs no longer keep a hub or a UDP path alive.
constexpr double kDeadPathLoss = 0.45;
// Peers must not be able to direct dials at well-known ports.
constexpr std::uint16_t kFirstPeerPort = 1024;

}  // namespace

void TransportManager::handle_frame(Instant now, Session& session, const wireguard::Route& from,
                                    const wire::Frame& frame) {
  using wire::FrameType;
  const bool opens_session =
      frame.type == FrameType::kHello || frame.type == FrameType::kJoin ||
      (frame.type == FrameType::kRegister && !registered_->is_registered(*session.id));
  if (opens_session) {
    follow(now, session, from);
  } else if (frame.type == FrameType::kCheck) {
    const auto check = out_.parsed(wire::parse<tcp_fallback::Check>(frame.body));
    if (check) handle_check(now, session, from, *check);
  } else if (frame.type == FrameType::kCheckAck) {
    const auto checked = out_.parsed(wire::parse<tcp_fallback::CheckAck>(frame.body));
    if (checked) handle_checked(now, session, from, *checked);
  } else if (frame.type == FrameType::kDialMe) {
    if (const auto dial = out_.parsed(wire::parse<tcp_fallback::DialMe>(frame.body)))
      handle_dial_me(now, session, *dial);
  } else if (frame.type == FrameType::kAck) {
    const Session& hop = sessions_.first_hop(session);
    if (hop.is_to_hub() && session.uses_path(from.path) && session.link() &&
        session.link()->path().stats().loss <= kDeadPathLoss)
      HubClient::handle_data_ack(now, hop);
  }
}

void TransportManager::handle_check(Instant now, Session& session, const wireguard::Route& from,
                                    const tcp_fallback::Check& check) {
  const bool by_tcp = from.path == kTcp;
  // Padding only tests direct paths. Echoing it through a relay would consume this node's relay
  // rate.
  const std::size_t padding = is_relay_path(from.path) ? 0 : check.padding;
  send(session, from,
       tcp_fallback::CheckAck{check.timestamp, by_tcp ? from.endpoint : Endpoint(), padding});
  if (is_leader(session) || (!by_tcp && !find_link(session))) return;
  Link& link = ensure_link(now, session);
  link.selector.reset();
  if (by_tcp && link.tcp != from.endpoint) set_connection(now, link, from.endpoint);
  if (by_tcp) retain_connection(session, link);
  // Checks over UDP and TCP overtake each other, and an old one must not undo a switch.
  if (check.timestamp < link.timestamp) return;
  link.timestamp = check.timestamp;
  set_mode(now, session, link, link.tcp ? check.mode : Mode::kUdp);
}

void TransportManager::handle_checked(Instant now, Session& session, const wireguard::Route& from,
                                      const tcp_fallback::CheckAck& checked) {
  Link* const link = find_link(session);
  if (!link || !link->selector) return;
  if (from.path == kTcp) {
    if (!link->tcp) set_connection(now, *link, from.endpoint);
    if (link->tcp != from.endpoint) return;
    retain_connection(session, *link);
    link->last_tcp_activity = now;
    if (session.is_to_hub() && checked.observed.port != 0) link->observed = checked.observed;
  }
  const Instant sent{static_cast<std::int64_t>(checked.timestamp)};
  link->selector->handle_check_ack(now, from.path, sent);
}

void TransportManager::retain_connection(const Session& session, const Link& link) {
  commands_.push_back(
      {.kind = Command::Kind::kRenewLease, .to = *link.tcp, .owner = session.handle.value()});
}

// A NAT may map TCP and UDP to different ports. Connecting to a hub reveals the TCP mapping for the
// next attempt.
void TransportManager::send_dial_me(Instant now, Session& peer) {
  if (!can_check(peer)) return;
  tcp_fallback::DialMe dial;
  const auto add = [&](const Endpoint& at) {
    const bool is_new = std::ranges::count(dial.endpoints, at) == 0;
    if (is_new && dial.endpoints.size() < dial.kEndpointsMax) dial.endpoints.push_back(at);
  };
  for (const auto& [handle, hub] : sessions_.hubs()) {
    Link* const link = find_link(*hub);
    if (!link || !link->selector || !hub->is_to_online_hub()) continue;
    if (link->observed) add(*link->observed);
    link->selector->request_connection(now);
    run_selector(now, *hub, *link);
    break;
  }
  for (const path::Candidate& candidate : local_endpoints_.candidates()) {
    const bool is_udp_mapping = candidate.kind == path::CandidateKind::kServerReflexive;
    add({candidate.endpoint.address,
         is_udp_mapping ? local_endpoints_.port() : candidate.endpoint.port});
  }
  (void)sessions_.push_frame(peer, dial);
}

void TransportManager::handle_dial_me(Instant now, Session& session,
                                      const tcp_fallback::DialMe& dial) {
  if (!config_.tcp || !config_.punch || !PathManager::has_agent(session)) return;
  if (session.is_to_hub()) return;
  Link& link = ensure_link(now, session);
  if (now < link.next_dial) return out_.count_drop(DropReason::kRequestLimit);
  link.next_dial = now + kDialInterval;
  if (!is_leader(session)) {
    if (link.tcp) drop_connection(now, session, link);  // the leader abandoned it
    send_dial_me(now, session);
  }
  link.dialed.clear();
  for (const Endpoint& at : dial.endpoints) {
    if (at.port < kFirstPeerPort || !PathManager::is_acceptable(session, at)) continue;
    if (!dial_budget_.allow(now, at.address)) {
      out_.count_drop(DropReason::kRequestLimit);
      continue;
    }
    link.dialed.push_back(at);
    commands_.push_back({Command::Kind::kDialPeer, at});
  }
}

}  // namespace ginnel::node

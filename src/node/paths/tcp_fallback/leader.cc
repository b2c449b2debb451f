// The leader's side: feeds measurements to the TransportSelector and executes its actions.
#include "node/paths/tcp_fallback/transport_manager.h"
#include "proto/wire/hello.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kSelectorTick = 250ms;
constexpr Nanoseconds kUrgentSelectorTick = 100ms;
constexpr Nanoseconds kBusyWindow = 3s;
constexpr double kCheckRate = 500;  // bytes per second, of small or of padded checks at full pace
// How long to keep an idle peer's state.
constexpr Nanoseconds kLinkRetention = 10min;
constexpr Nanoseconds kUnidentifiedDialInterval = 3s;
// Dial an unvalidated hub address only rarely, because it may belong to the victim of an attack.
constexpr Nanoseconds kUnvalidatedDialInterval = 30s;

// Heartbeats mark hub sessions as used, so only IP packets count for those.
bool has_traffic(Instant now, const Session& session) {
  const dataplane::PeerCounters& traffic = *session.traffic;
  Instant last{std::max(traffic.last_sent_ns.load(), traffic.last_received_ns.load())};
  if (!session.is_to_hub()) last = std::max(last, session.last_used.value_or(last));
  return now - last < kSelectorTick + kUrgentSelectorTick;
}

}  // namespace

bool TransportManager::can_check(const Session& session) {
  return session.has_key_pair && session.is_ready();
}

bool TransportManager::is_leader(const Session& session) const {
  if (!session.is_to_hub()) {
    return config_.punch && PathManager::has_agent(session) && self_.id < *session.id;
  }
  // Two hubs register with each other, so each would otherwise lead.
  const bool is_mutual = session.is_to_online_hub() && registered_->is_registered(*session.id);
  return !is_mutual || self_.id < *session.id;
}

std::optional<Instant> TransportManager::next_timeout() const {
  return config_.tcp ? std::optional(next_tick_) : std::nullopt;
}

void TransportManager::handle_timeout(Instant now) {
  if (!config_.tcp || now < next_tick_) return;
  next_tick_ = now + kSelectorTick;
  if (config_.hub) {  // its other sessions have no agents
    for (const auto& [handle, hub] : sessions_.hubs()) measure(now, *hub);
  } else {
    for (const auto& [handle, session] : sessions_.all()) {
      if (session->is_to_hub() || PathManager::has_agent(*session)) measure(now, *session);
    }
  }
  for (auto& [handle, link] : links_) run_selector(now, *find(handle), link);
  std::erase_if(links_, [&](const auto& entry) {
    const auto& [handle, link] = entry;
    return !link.tcp && !find(handle)->is_to_hub() &&
           now - std::max(link.busy_at, link.since) >= kLinkRetention;
  });
  dial_unidentified_hubs(now);
}

// Relayed traffic is attributed to the session with the relaying hub.
void TransportManager::measure(Instant now, const Session& session) {
  const bool is_busy = has_traffic(now, session);
  if (!is_busy && !session.is_to_hub() && !find_link(session)) return;
  Link& link = ensure_link(now, session);
  Link& hop = ensure_link(now, sessions_.first_hop(session));
  const std::uint64_t total = session.tx_total() + session.rx_total();
  const std::uint64_t bytes = total - std::min(total, std::exchange(link.counted_bytes, total));
  if (is_busy) hop.rate.add(now, static_cast<double>(bytes));
  if (is_busy) link.busy_at = hop.busy_at = now;
}

tcp_fallback::TransportSelector::Inputs TransportManager::selector_inputs(Instant now,
                                                                          const Session& session,
                                                                          const Link& link) const {
  const bool is_direct = link.udp && link.udp->path == kSocket;
  // A hub that rejects this node is reachable, so the backoff does not count as an outage.
  const bool recently_rejected =
      session.rejection() && session.last_activity() &&
      now - *session.last_activity() < kRejectedBackoff + idle_.backoff() + kHubEndpointTimeout;
  const bool is_up = !session.is_to_hub() || session.is_to_online_hub();
  const Instant data{session.traffic->expected_received_ns.load()};
  return {.can_check = is_up && can_check(session),
          // TCP would take the route that the detour avoids.
          .is_direct = is_direct || PathManager::is_avoiding_direct(session),
          .is_busy = now - link.busy_at < kBusyWindow,
          .is_offline = !is_up && !recently_rejected,
          .heartbeat_overdue = session.is_heartbeat_overdue(now),
          .last_received = is_up ? std::max(data, link.last_tcp_activity) : session.last_activity(),
          .last_ack = HubClient::last_data_ack(session),
          .is_sparse = path::is_sparse_rate(link.rate.value()),
          .stretch = paths_.measurement_budget().stretch(kCheckRate, link.rate.value()),
          .backoff = idle_.backoff()};
}

void TransportManager::run_selector(Instant now, Session& session, Link& link) {
  if (session.is_to_hub()) log_mode(now, session, link);
  if (!is_leader(session)) return link.selector.reset();
  if (!link.selector || link.selector->is_to_hub() != session.is_to_hub()) {
    link.selector = std::make_unique<tcp_fallback::TransportSelector>(now, session.is_to_hub());
    if (link.tcp) link.selector->handle_open(now);
    link.selector->follow(now, link.mode);
  }
  const auto actions = link.selector->step(now, selector_inputs(now, session, link));
  if (actions.close) {
    commands_.push_back({Command::Kind::kClose, *link.tcp});
    drop_connection(now, session, link);
  }
  set_mode(now, session, link, link.selector->mode());
  if (actions.dial) {
    if (session.is_to_hub()) {
      dial_hub(now, session, link);
    } else {
      send_dial_me(now, session);
    }
  }
  if (can_check(session)) send_checks(now, session, link, actions);
  if (link.selector->is_urgent(now)) next_tick_ = std::min(next_tick_, now + kUrgentSelectorTick);
}

void TransportManager::send_checks(Instant now, Session& session, Link& link,
                                   const tcp_fallback::TransportSelector::Actions& actions) {
  tcp_fallback::Check check{static_cast<std::uint64_t>(now.ns), link.mode};
  if (actions.check_tcp) send(session, {kTcp, *link.tcp}, check);
  check.padding = actions.udp_padding;
  if (actions.check_udp && link.mode == Mode::kTcpFallback) {
    for (const Endpoint& at : HubClient::endpoints_of(session)) {
      const bool is_validated = at.address == link.tcp->address || !hub_client_.is_unvalidated(at);
      if (is_validated || paths_.consume_probe_budget(now, at.address))
        send(session, {kSocket, at}, check);
    }
  } else if (actions.check_udp && link.udp) {
    send(session, *link.udp, check);
  }
}

void TransportManager::dial_hub(Instant now, const Session& hub, Link& link) {
  link.dialed = HubClient::endpoints_of(hub);
  const bool allow_unvalidated = now >= link.next_dial;
  if (allow_unvalidated) link.next_dial = now + kUnvalidatedDialInterval;
  for (const Endpoint& at : link.dialed) {
    if (allow_unvalidated || !hub_client_.is_unvalidated(at))
      commands_.push_back({Command::Kind::kDialHub, at});
  }
}

// Dials the hubs whose key is still unknown, which therefore have no session.
void TransportManager::dial_unidentified_hubs(Instant now) {
  const std::vector<Endpoint> endpoints = hub_client_.unidentified_endpoints();
  if (endpoints.empty()) return next_unidentified_dial_.reset();
  if (!next_unidentified_dial_) next_unidentified_dial_ = now + tcp_fallback::kTcpRaceDelay;
  const Nanoseconds interval = std::max(kUnidentifiedDialInterval, idle_.backoff());
  next_unidentified_dial_ = std::min(*next_unidentified_dial_, now + interval);
  if (now < *next_unidentified_dial_) return;
  next_unidentified_dial_ = now + interval;
  for (const Endpoint& at : endpoints) commands_.push_back({Command::Kind::kDialHub, at});
}

}  // namespace ginnel::node

// Session deadlines are kept in a queue, so a timeout touches only the sessions that are due.
//
//   sessions_.wake(session)   marks a session as possibly having output
//   poll_transmit()           drains it in bursts, then schedules its next deadline
//   handle_timeout()          processes and wakes expired sessions
#include "node/members/members.h"
#include "node/paths/paths.h"
#include "node/routing/routing.h"
#include "node/sessions/sessions.h"

namespace ginnel::node {
namespace {

// Maximum delay before a path agent sees data plane activity. Its timeouts are in seconds.
constexpr Nanoseconds kSweepInterval = 250ms;

bool has_changed(const std::atomic<std::int64_t>& timestamp, std::int64_t& last_value) {
  const std::int64_t value = timestamp.load(std::memory_order_relaxed);
  return std::exchange(last_value, value) != value;
}

}  // namespace

std::optional<Transmit> Sessions::poll_transmit(Instant now, Bytes slot) {
  if (auto transmit = next_urgent_datagram(now, slot)) return transmit;
  while (const auto turn = sessions_.next_ready(now)) {
    if (auto transmit = packets.start_burst(now, *turn, slot)) return transmit;
    if (turn->scope == SendTurn::Scope::kAll) handle_session_drained(now, *turn->session);
  }
  return std::nullopt;
}

std::optional<Transmit> Sessions::next_urgent_datagram(Instant now, Bytes slot) {
  while (Session* session = sessions_.next_urgent()) {
    if (auto transmit = packets.start_burst(now, {session, SendTurn::Scope::kOnePacket}, slot)) {
      sessions_.handle_urgent_sent(*session);
      return transmit;
    }
    handle_session_drained(now, *session);
  }
  return std::nullopt;
}

void Sessions::handle_session_drained(Instant now, Session& session) {
  sessions_.mark_idle(session.handle);
  node_.members.directory.pump(now, session);  // may wake the session again
  node_.paths.relay_shaper.on_idle(now, session);
  schedule_session(now, session);
}

void Sessions::resume_blocked_senders(Instant now) {
  for (Session* session : node_.messaging.sessions_with_channels()) {
    node_.messaging.handle_budget_freed(*session);
    dispatcher.handle_stream_events(now, *session);
  }
  node_.messaging.sender().resume(now);
}

void Sessions::handle_timeout(Instant now) {
  device_.handle_timeout(now);
  manager.handle_device_events(now);
  handle_session_timeouts(now);
  if (config_.forwarding_threads) sweep_traffic(now);
  crashes.handle_timeout(now);
}

void Sessions::finish_timeout(Instant now) {
  store_handshake_history(now);
  meter.report_offenders();
  sessions_.start_turn();
}

std::optional<Instant> Sessions::next_timeout() const {
  return earliest_of(device_.next_timeout(), next_session_deadline(), next_sweep_,
                     crashes.next_timeout(), handshakes_.next_timeout());
}

void Sessions::handle_session_timeouts(Instant now) {
  // During a fan-out, visiting every ready session in each turn would take quadratic time. Each is
  // scheduled once it has been drained.
  if (!sessions_.is_turn_spent()) {
    for (const wireguard::PeerHandle handle : sessions_.ready())
      schedule_session(now, *find(handle));
  }
  std::vector<wireguard::PeerHandle> due;
  while (const auto handle = sessions_.take_due(now)) due.push_back(*handle);
  for (const wireguard::PeerHandle handle : due) {
    if (Session* session = find(handle)) handle_session_timeout(now, *session);
  }
}

std::optional<Instant> Sessions::next_session_deadline() const {
  std::optional<Instant> out = sessions_.next_deadline();
  for (const wireguard::PeerHandle handle : sessions_.ready())
    out = earlier(out, next_deadline(*find(handle)));
  return out;
}

// While peer traffic is suspended, timers are deferred until a hub returns.
std::optional<Instant> Sessions::next_deadline(const Session& session) const {
  std::optional<Instant> out = Messaging::next_liveness_check(session);
  if (node_.routing.connector.is_stopped(session)) return out;
  out = earlier(out, meter.next_deadline(session));
  if (node_.paths.relay_shaper.is_throttled(session))
    return earlier(out, node_.paths.manager.next_deadline(session));
  if (session.is_backing_off()) return earlier(out, HubClient::next_deadline(session));
  out = earlier(out, duplicates.next_deadline(session));
  if (node_.paths.hub_client.awaits_validation(session))
    return earlier(out, earlier(HubClient::next_deadline(session),
                                node_.paths.manager.next_deadline(session)));
  if (session.has_key_pair && !session.wg_client) out = earlier(out, session.hello.next_timeout());
  out = earlier(out, Messaging::next_deadline(session));
  out = earlier(out, LinkRepairManager::next_deadline(session));
  return earlier(
      out, earlier(HubClient::next_deadline(session), node_.paths.manager.next_deadline(session)));
}

void Sessions::schedule_session(Instant now, Session& session) {
  node_.paths.review(now, session);
  node_.routing.review(now, session);
  node_.messaging.update_peer_timeout(now, session);
  crashes.review(now, session);
  if (session.last_used > now - 1s && session.messages.has_unacknowledged()) {
    idle_.record_use(now);  // messages are in flight
    session.data_at = now;
  }
  sessions_.set_deadline(session, next_deadline(session));
}

void Sessions::handle_session_timeout(Instant now, Session& session) {
  sessions_.wake(session);
  node_.messaging.run_timers(now, session);
  if (session.is_to_hub()) {
    sessions_.expedite(session, Urgency::kFrames);  // a heartbeat may be due
    node_.paths.hub_client.handle_session_timeout(now, session);
  }
  duplicates.poll_duplicate(now, session);
  // Never initiate a handshake with an unauthenticated peer.
  const bool is_known = session.is_to_hub() || session.id;
  if (session.has_key_pair && session.hello.poll_timed_out(now) && is_known) {
    device_.start_handshake(now, session.handle);
  }
  node_.paths.manager.handle_timeout(now, session);
  node_.paths.link_repair.handle_timeout(now, session, [&](ConstBytes packet) {
    node_.routing.router.handle_ip(now, session, packet);
  });
  dispatcher.handle_outcomes(now, session);
  dispatcher.handle_stream_events(now, session);
}

void Sessions::sweep_traffic(Instant now) {
  if (next_sweep_ && now < *next_sweep_) return;
  next_sweep_ = now + kSweepInterval;
  for (Session* session : sessions_.take_active()) {
    device_.handle_activity(now, session->handle);
    dataplane::PeerCounters& traffic = *session->traffic;
    const bool is_use = !PathManager::is_quiet(now, *session);
    if (has_changed(traffic.expected_received_ns, session->swept_received_ns) && session->route) {
      dispatcher.record_activity(Instant{session->swept_received_ns}, *session, *session->route);
      if (is_use) idle_.record_use(Instant{traffic.last_received_ns.load()});
      node_.paths.link_repair.check_path(now, *session, node_.paths.manager.rtt(*session));
    }
    if (!has_changed(traffic.last_sent_ns, session->swept_sent_ns) || !session->route) continue;
    session->mark_used(now);
    if (is_use) idle_.record_use(now);
    node_.paths.manager.handle_sent(now, Instant{session->swept_sent_ns}, *session);
    // Between peers, the agent starts the first search by itself.
    const bool is_with_hub = session->is_to_hub() || !PathManager::has_agent(*session);
    const bool needs_search = is_with_hub && !node_.paths.manager.mtu_is_known(*session);
    if (traffic.has_sent_large.exchange(false) || needs_search)
      node_.paths.manager.start_mtu_discovery(now, *session);
  }
  manager.handle_device_events(now);
}

void Sessions::store_handshake_history(Instant now) {
  handshakes_.record_sent(now, device_.last_timestamp_sent());
  // Saving the current time keeps all unsaved timestamps within one store interval of the saved
  // one.
  if (const auto store_at = handshakes_.next_timeout(); store_at && *store_at <= now)
    handshakes_.record_sent(now, wireguard::Timestamp::from_wall(wall(now)));
  if (handshakes_.take_due(now)) out_.store(handshakes_.take_unsaved());
}

}  // namespace ginnel::node

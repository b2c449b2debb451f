// Timer dispatch. Session deadlines are kept in a queue, so a timeout touches only the sessions
// that are due.
//
//   sessions_.wake(session)   marks a session as possibly having output
//   poll_transmit()           drains it, then schedules its next deadline
//   handle_timeout()          processes and wakes expired sessions
//
// Only the driver calls these two functions, so they can free what earlier calls have retired.
#include "node/kv/kv_service.h"
#include "node/node.h"

namespace ginnel::node {

std::optional<Transmit> Node::poll_transmit(Instant now, Bytes slot) {
  state_.sessions.free_retired();
  auto transmit = next_datagram(now, slot);
  if (transmit && transmit->path == kSocket && transmit->source.is_unspecified())
    transmit->source = sources_.select(now, transmit->to, slot.first(transmit->size));
  if (transmit && transmit->path == kProbeSocket && transmit->source.is_unspecified())
    transmit->source = local_endpoints_.uplink_source(transmit->to.address);
  return transmit;
}

std::optional<Transmit> Node::next_datagram(Instant now, Bytes slot) {
  if (messaging_.take_freed_budget()) resume_blocked_senders(now);
  certificate_.finish_rotation(now);
  if (access_.pump(now)) messaging_.enforce_acl();
  messaging_.pump(now);
  cluster_.pump(now);
  kv_->pump(now);
  if (auto transmit = packets_.poll_device(now, slot)) return transmit;
  if (auto transmit = state_.out.poll_datagram(slot)) return transmit;
  if (auto transmit = local_endpoints_.nat().poll_transmit(now, slot)) return transmit;
  if (auto transmit = hub_client_.poll_transmit(now, slot)) return transmit;
  while (const auto next = state_.sessions.next_ready()) {
    Session& session = *find(*next);
    if (auto transmit = packets_.poll_session(now, session, slot)) return transmit;
    state_.sessions.mark_idle(*next);
    discovery_.pump(session);  // after the peer table; may wake the session again
    kv_->pump(now, session);
    relay_shaper_.on_idle(now, session);
    schedule_session(now, session);
  }
  return std::nullopt;
}

void Node::resume_blocked_senders(Instant now) {
  for (Session* session : messaging_.sessions_with_channels()) {
    messaging_.handle_budget_freed(*session);
    handle_stream_events(now, *session);
  }
  messaging_.sender().resume(now);
}

void Node::handle_idle_change(Instant now) {
  state_.device.set_retry_backoff(now, state_.idle.backoff());
  local_endpoints_.nat().set_backoff(now, state_.idle.discovery_backoff());
  hub_client_.handle_idle_change(now);
  peer_cache_.handle_idle_change(now);
  if (!state_.idle.is_idle()) lan_discovery_.expedite(now);
  cluster_.handle_nodes_changed(now);
}

void Node::handle_timeout(Instant now) {
  state_.sessions.free_retired();
  if (state_.idle.handle_timeout(now)) handle_idle_change(now);
  state_.device.handle_timeout(now);
  session_manager_.handle_device_events(now);
  for (const wireguard::PeerHandle handle : state_.sessions.ready()) {
    if (Session* session = find(handle)) schedule_session(now, *session);
  }
  std::vector<wireguard::PeerHandle> due;
  while (const auto handle = state_.sessions.take_due(now)) due.push_back(*handle);
  for (const wireguard::PeerHandle handle : due) {
    if (Session* session = find(handle)) handle_session_timeout(now, *session);
  }
  if (state_.config.forwarding_threads) sweep_traffic(now);
  relay_shaper_.handle_timeout(now);
  relay_server_.handle_timeout(now);
  peer_relays_.handle_timeout(now);
  hub_.handle_timeout(now);
  access_.handle_timeout(now);
  records_changed(now);
  records_.handle_timeout(now);
  revoked_hubs_.handle_timeout(now, hub_client_.has_online_hub());
  discovery_.handle_timeout(now);
  messaging_.handle_timeout(now);
  cluster_.handle_timeout(now);
  hub_client_.refresh_stun_servers(now);
  local_endpoints_.nat().handle_timeout(now);
  handle_nat_changes(now);
  hub_client_.handle_timeout(now);
  if (uplinks_.handle_timeout(now)) handle_uplink_change(now);
  transports_.handle_timeout(now);
  port_searches_.handle_timeout(now);
  peer_cache_.handle_timeout(now);
  lan_discovery_.handle_timeout(now);
  routes_.handle_timeout(now);
  election_manager_.handle_timeout(now);
  locks_.handle_timeout(now);
  kv_->handle_timeout(now);
  state_.handshakes.record_sent(now, state_.device.last_timestamp_sent());
  // Saving the current time keeps all unsaved timestamps within one store interval of the saved
  // one.
  if (const auto store_at = state_.handshakes.next_timeout(); store_at && *store_at <= now)
    state_.handshakes.record_sent(now, wireguard::Timestamp::from_wall(state_.clock.at(now)));
  if (state_.handshakes.take_due(now)) state_.out.store("handshakes", state_.handshakes.write());
  connector_.handle_timeout(now);
  deregistration_.handle_timeout(now);
  certificate_.handle_timeout(now);
  if (reaper_.handle_timeout(now)) hub_client_.retry_entries(now);
  admission_.handle_timeout(now);
  if (!admission_.is_revalidation_due(now)) return;
  evictor_.handle_trust_changed(now);
  nodes_changed(now);
}

std::optional<Instant> Node::next_timeout() const {
  std::optional<Instant> out =
      earlier(state_.device.next_timeout(), state_.sessions.next_deadline());
  for (const wireguard::PeerHandle handle : state_.sessions.ready()) {
    if (const Session* session = find(handle)) out = earlier(out, next_deadline(*session));
  }
  for (const auto& next : {next_sweep_,
                           hub_.next_timeout(),
                           messaging_.next_timeout(),
                           cluster_.next_timeout(),
                           local_endpoints_.nat().next_timeout(),
                           hub_client_.next_timeout(),
                           peer_cache_.next_timeout(),
                           lan_discovery_.next_timeout(),
                           election_manager_.next_timeout(),
                           locks_.next_timeout(),
                           kv_->next_timeout(),
                           access_.next_timeout(),
                           transports_.next_timeout(),
                           uplinks_.next_timeout(),
                           state_.handshakes.next_timeout(),
                           connector_.next_timeout(),
                           certificate_.next_timeout(),
                           admission_.next_timeout(),
                           deregistration_.next_timeout(),
                           routes_.next_timeout(),
                           relay_shaper_.next_timeout(),
                           records_.next_timeout(),
                           revoked_hubs_.next_timeout(),
                           discovery_.next_timeout(),
                           port_searches_.next_timeout(),
                           relay_server_.next_timeout(),
                           peer_relays_.next_timeout(),
                           state_.idle.next_timeout()}) {
    out = earlier(out, next);
  }
  return earlier(out, reaper_.next_timeout());
}

// While peer traffic is suspended, timers are deferred until a hub returns.
std::optional<Instant> Node::next_deadline(const Session& session) const {
  std::optional<Instant> out = Messaging::next_liveness_check(session);
  if (connector_.is_stopped(session)) return out;
  if (relay_shaper_.is_throttled(session)) return earlier(out, paths_.next_deadline(session));
  if (session.is_backing_off()) return earlier(out, HubClient::next_deadline(session));
  out = earlier(out, duplicates_.next_deadline(session));
  if (session.has_key_pair && !session.wg_client) out = earlier(out, session.hello.next_timeout());
  out = earlier(out, Messaging::next_deadline(session));
  out = earlier(out, LinkRepairManager::next_deadline(session));
  return earlier(out, earlier(HubClient::next_deadline(session), paths_.next_deadline(session)));
}

void Node::schedule_session(Instant now, Session& session) {
  paths_.report_traffic(now, session);
  peer_relays_.review(now, session);
  port_searches_.review(now, session);
  messaging_.update_peer_timeout(now, session);
  if (session.last_used > now - 1s && session.messages.has_unacknowledged())
    state_.idle.record_use(now);  // messages are in flight
  state_.sessions.set_deadline(session, next_deadline(session));
}

void Node::handle_session_timeout(Instant now, Session& session) {
  state_.sessions.wake(session);
  messaging_.run_timers(now, session);
  if (session.is_to_hub()) hub_client_.handle_session_timeout(now, session);
  duplicates_.poll_duplicate(now, session);
  // Never initiate a handshake with an unauthenticated peer.
  const bool is_known = session.is_to_hub() || session.id;
  if (session.has_key_pair && session.hello.poll_timed_out(now) && is_known) {
    state_.device.start_handshake(now, session.handle);
  }
  paths_.handle_timeout(now, session);
  link_repair_.handle_timeout(now, session,
                              [&](ConstBytes packet) { handle_ip(now, session, packet); });
  handle_outcomes(now, session);
  handle_stream_events(now, session);
}

}  // namespace ginnel::node

// Timer dispatch. Session deadlines are kept in a queue, so a timeout touches only the sessions
// that are due.
//
//   sessions_.wake(session)   marks a session as possibly having output
//   poll_transmit()           drains it in bursts, then schedules its next deadline
//   handle_timeout()          processes and wakes expired sessions
//
// Only the driver calls these two functions, so they can free what earlier calls have retired.
#include "node/coordination/kv/kv_service.h"
#include "node/node.h"

namespace ginnel::node {
namespace {

struct NodeTimer {
  std::optional<Instant> (*deadline)(const Node& node);
  void (*run)(Node& node, Instant now);
};

template <auto member>
std::optional<Instant> component_deadline(const Node& node) {
  return (node.*member).next_timeout();
}

template <auto member>
void run_component(Node& node, Instant now) {
  (node.*member).handle_timeout(now);
}

template <auto member>
constexpr NodeTimer timer_of(void (*run)(Node&, Instant)) {
  return {component_deadline<member>, run};
}

template <auto member>
constexpr NodeTimer timer_of() {
  return timer_of<member>(run_component<member>);
}

void store_handshake_history(Instant now, NodeState& state) {
  HandshakeHistory& history = state.handshakes;
  history.record_sent(now, state.device.last_timestamp_sent());
  // Saving the current time keeps all unsaved timestamps within one store interval of the saved
  // one.
  if (const auto store_at = history.next_timeout(); store_at && *store_at <= now)
    history.record_sent(now, wireguard::Timestamp::from_wall(state.clock.at(now)));
  if (history.take_due(now)) state.out.store(history.take_unsaved());
}

}  // namespace

std::optional<Transmit> Node::poll_transmit(Instant now, Bytes slot) {
  state_.sessions.free_retired();
  backlog_.start_turn();
  outbound_.reset();
  if (auto transmit = packets_.poll_burst(now, slot)) return transmit;
  auto transmit = next_datagram(now, slot);
  const bool is_to_peer = transmit && (transmit->path == kSocket || transmit->path == kTrialSocket);
  if (is_to_peer && transmit->source.is_unspecified())
    transmit->source = sources_.select(now, transmit->to, slot.first(transmit->size));
  if (transmit && transmit->path == kProbeSocket && transmit->source.is_unspecified())
    transmit->source = local_endpoints_.uplink_source(transmit->to.address);
  if (transmit) packets_.set_burst_source(transmit->source);
  return transmit;
}

std::optional<Transmit> Node::next_datagram(Instant now, Bytes slot) {
  if (messaging_.take_freed_budget()) resume_blocked_senders(now);
  certificate_.finish_rotation(now);
  if (access_.pump(now)) messaging_.enforce_acl();
  messaging_.pump(now);
  while (kv_->pump(now)) messaging_.pump(now);
  cluster_.pump(now);
  if (auto transmit = packets_.poll_device(now, slot)) return transmit;
  if (auto transmit = state_.out.poll_datagram(slot)) return transmit;
  if (auto transmit = local_endpoints_.nat().poll_transmit(now, slot)) return transmit;
  if (auto transmit = hub_client_.poll_transmit(now, slot)) return transmit;
  if (auto transmit = next_urgent_datagram(now, slot)) return transmit;
  while (const auto turn = state_.sessions.next_ready(now)) {
    if (auto transmit = packets_.start_burst(now, *turn, slot)) return transmit;
    if (turn->scope == SendTurn::Scope::kAll) handle_session_drained(now, *turn->session);
  }
  return std::nullopt;
}

std::optional<Transmit> Node::next_urgent_datagram(Instant now, Bytes slot) {
  while (Session* session = state_.sessions.next_urgent()) {
    if (auto transmit = packets_.start_burst(now, {session, SendTurn::Scope::kOnePacket}, slot)) {
      state_.sessions.handle_urgent_sent(*session);
      return transmit;
    }
    handle_session_drained(now, *session);
  }
  return std::nullopt;
}

void Node::handle_session_drained(Instant now, Session& session) {
  state_.sessions.mark_idle(session.handle);
  directory_client_.pump(now, session);  // may wake the session again
  relay_shaper_.on_idle(now, session);
  schedule_session(now, session);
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

// Every timeout runs all entries in this order, and each entry checks what is due.
struct Node::TimerTable {
  static constexpr NodeTimer kEntries[] = {
      {[](const Node& node) { return node.state_.idle.next_timeout(); },
       [](Node& node, Instant now) {
         if (node.state_.idle.handle_timeout(now)) node.handle_idle_change(now);
       }},
      {[](const Node& node) { return node.state_.device.next_timeout(); },
       [](Node& node, Instant now) {
         node.state_.device.handle_timeout(now);
         node.session_manager_.handle_device_events(now);
       }},
      {[](const Node& node) { return node.next_session_deadline(); },
       [](Node& node, Instant now) { node.handle_session_timeouts(now); }},
      {[](const Node& node) { return node.next_sweep_; },
       [](Node& node, Instant now) {
         if (node.state_.config.forwarding_threads) node.sweep_traffic(now);
       }},
      timer_of<&Node::relay_shaper_>(),
      timer_of<&Node::relay_server_>(),
      timer_of<&Node::peer_relays_>(),
      timer_of<&Node::observers_>(),
      timer_of<&Node::hub_>(),
      timer_of<&Node::access_>(),
      timer_of<&Node::records_>([](Node& node, Instant now) {
        node.records_changed(now);
        node.records_.handle_timeout(now);
      }),
      timer_of<&Node::revoked_hubs_>([](Node& node, Instant now) {
        node.revoked_hubs_.handle_timeout(now, node.hub_client_.has_online_hub());
      }),
      timer_of<&Node::directory_client_>(),
      timer_of<&Node::lookups_>([](Node& node, Instant now) { node.release_packets(now); }),
      timer_of<&Node::crashes_>(),
      timer_of<&Node::messaging_>(),
      timer_of<&Node::cluster_>(),
      {[](const Node& node) { return node.local_endpoints_.nat().next_timeout(); },
       [](Node& node, Instant now) {
         node.hub_client_.refresh_stun_servers(now);
         node.local_endpoints_.nat().handle_timeout(now);
         node.handle_nat_changes(now);
       }},
      timer_of<&Node::hub_client_>(),
      timer_of<&Node::uplinks_>([](Node& node, Instant now) {
        if (node.uplinks_.handle_timeout(now)) node.handle_uplink_change(now);
      }),
      timer_of<&Node::transports_>(),
      timer_of<&Node::port_searches_>(),
      timer_of<&Node::trials_>([](Node& node, Instant now) {
        if (Session* moved = node.trials_.handle_timeout(now))
          node.handle_route_change(now, *moved);
      }),
      timer_of<&Node::peer_cache_>(),
      timer_of<&Node::client_endpoints_>(),
      timer_of<&Node::lan_discovery_>(),
      timer_of<&Node::routes_>(),
      timer_of<&Node::election_manager_>(),
      timer_of<&Node::locks_>(),
      {[](const Node& node) { return node.kv_->next_timeout(); },
       [](Node& node, Instant now) { node.kv_->handle_timeout(now); }},
      {[](const Node& node) { return node.state_.handshakes.next_timeout(); },
       [](Node& node, Instant now) { store_handshake_history(now, node.state_); }},
      timer_of<&Node::connector_>(),
      timer_of<&Node::deregistration_>(),
      timer_of<&Node::certificate_>(),
      timer_of<&Node::reaper_>([](Node& node, Instant now) {
        if (node.reaper_.handle_timeout(now)) node.directory_client_.retry_listings(now);
      }),
      timer_of<&Node::admission_>([](Node& node, Instant now) {
        node.admission_.handle_timeout(now);
        if (!node.admission_.is_revalidation_due(now)) return;
        node.evictor_.handle_trust_changed(now);
        node.nodes_changed(now);
      }),
  };

  // Unlike a loop, the expansion lets the compiler inline every entry. Drivers ask after each batch
  // of packets.
  template <std::size_t... index>
  static std::optional<Instant> earliest(const Node& node, std::index_sequence<index...>) {
    std::optional<Instant> out;
    for (const auto& deadline : {kEntries[index].deadline(node)...}) out = earlier(out, deadline);
    return out;
  }
};

void Node::handle_timeout(Instant now) {
  state_.sessions.free_retired();
  run_backlog(now);
  for (const NodeTimer& timer : TimerTable::kEntries) timer.run(*this, now);
  meter_.report_offenders();
  state_.sessions.start_turn();
}

std::optional<Instant> Node::next_timeout() const {
  if (!backlog_.empty() || hub_.can_dial_next_peer() || state_.sessions.is_turn_spent())
    return Instant{};  // immediately
  return TimerTable::earliest(*this, std::make_index_sequence<std::size(TimerTable::kEntries)>());
}

void Node::handle_session_timeouts(Instant now) {
  // During a fan-out, visiting every ready session in each turn would take quadratic time. Each is
  // scheduled once it has been drained.
  if (!state_.sessions.is_turn_spent()) {
    for (const wireguard::PeerHandle handle : state_.sessions.ready())
      schedule_session(now, *find(handle));
  }
  std::vector<wireguard::PeerHandle> due;
  while (const auto handle = state_.sessions.take_due(now)) due.push_back(*handle);
  for (const wireguard::PeerHandle handle : due) {
    if (Session* session = find(handle)) handle_session_timeout(now, *session);
  }
}

std::optional<Instant> Node::next_session_deadline() const {
  std::optional<Instant> out = state_.sessions.next_deadline();
  for (const wireguard::PeerHandle handle : state_.sessions.ready())
    out = earlier(out, next_deadline(*find(handle)));
  return out;
}

// While peer traffic is suspended, timers are deferred until a hub returns.
std::optional<Instant> Node::next_deadline(const Session& session) const {
  std::optional<Instant> out = Messaging::next_liveness_check(session);
  if (connector_.is_stopped(session)) return out;
  out = earlier(out, meter_.next_deadline(session));
  if (relay_shaper_.is_throttled(session)) return earlier(out, paths_.next_deadline(session));
  if (session.is_backing_off()) return earlier(out, HubClient::next_deadline(session));
  out = earlier(out, duplicates_.next_deadline(session));
  if (hub_client_.awaits_validation(session))
    return earlier(out, earlier(HubClient::next_deadline(session), paths_.next_deadline(session)));
  if (session.has_key_pair && !session.wg_client) out = earlier(out, session.hello.next_timeout());
  out = earlier(out, Messaging::next_deadline(session));
  out = earlier(out, LinkRepairManager::next_deadline(session));
  return earlier(out, earlier(HubClient::next_deadline(session), paths_.next_deadline(session)));
}

void Node::schedule_session(Instant now, Session& session) {
  paths_.review(now, session);
  paths_.report_traffic(now, session);
  peer_relays_.review(now, session);
  observers_.review(now, session);
  port_searches_.review(now, session);
  trials_.review(now, session);
  table_builder_.review(session);
  messaging_.update_peer_timeout(now, session);
  crashes_.review(now, session);
  if (session.wg_client) client_endpoints_.review(now, session);
  if (session.last_used > now - 1s && session.messages.has_unacknowledged()) {
    state_.idle.record_use(now);  // messages are in flight
    session.data_at = now;
  }
  state_.sessions.set_deadline(session, next_deadline(session));
}

void Node::handle_session_timeout(Instant now, Session& session) {
  state_.sessions.wake(session);
  messaging_.run_timers(now, session);
  if (session.is_to_hub()) {
    state_.sessions.expedite(session, Urgency::kFrames);  // a heartbeat may be due
    hub_client_.handle_session_timeout(now, session);
  }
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

#include "node/sessions/sessions.h"

#include "node/coordination/coordination.h"
#include "node/hub/hub.h"
#include "node/members/members.h"
#include "node/paths/paths.h"
#include "node/reporting/reporting.h"
#include "node/routing/routing.h"
#include "node/trust/trust.h"

namespace ginnel::node {

Sessions::Sessions(NodeState& state, const Subsystems& node)
    : Component(state.context()),
      manager(state.context(), *this, state.identity, state.directory, state.handshakes,
              node.members.admission, node.paths.manager, node.paths.transports,
              node.paths.relay_server, registrar_of(node.hub), node.paths.hub_client,
              node.reporting.status.counters()),
      packets(state.context(), state.rng, manager, node.paths.manager, node.paths.transports,
              node.paths.relay_shaper, node.paths.link_repair, node.messaging, node.members.cluster,
              node.trust.replication, registrar_of(node.hub), node.paths.hub_client,
              node.routing.connector, node.reporting.status),
      crashes(state.context(), node.paths.manager, node.paths.relay_shaper, packets,
              node.messaging),
      duplicates(state.context(), *this, manager, node.coordination.election),
      hello(state.context(), *this, state.identity, state.directory, node.members.admission,
            manager, duplicates, registrar_of(node.hub), node.paths.hub_client, node.messaging,
            node.coordination.election, node.trust.certificate, node.trust.deregistration,
            node.trust.replication, node.trust.borrowed_time),
      evictor(state.context(), state.trust, state.directory, node.members.admission, manager,
              registrar_of(node.hub), node.paths.hub_client, node.messaging, packets),
      meter(state.context()),
      dispatcher(state.context(), node, state.trust.authority(), manager, packets, duplicates,
                 hello, meter),
      node_(node),
      observer_(state.services.observer),
      handshakes_(state.handshakes) {}

void Sessions::leave(Instant now) {
  dispatcher.stop_accepting();
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->is_ready()) continue;
    // A relay forwards nothing after our GOODBYE, so those that it carries must leave first.
    if (session->is_relayed() && !session->is_to_hub()) {
      packets.send_immediately(now, *session, wire::Goodbye{});
      continue;
    }
    (void)sessions_.push_frame(*session, wire::Goodbye{});
    sessions_.expedite(*session, Urgency::kFrames);  // there may be no further turn
  }
  handshakes_.record_sent(now, device_.last_timestamp_sent());
  if (handshakes_.take_dirty()) out_.store(handshakes_.take_unsaved());
}

// Hubs receive the new certificate in a HELLO and distribute it in their directories. Notify peers
// directly if the address or key changed, since they check those on every packet or handshake. A
// hub always notifies directly: nodes take its certificate only from HELLO, so its sessions would
// expire with the old certificate.
void Sessions::handle_self_changed(Instant now, const PeerRecord& before) {
  if (self_.chain == before.chain) return;
  const bool notifies_peers =
      config_.hub || self_.addresses != before.addresses || self_.session_key != before.session_key;
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->wg_client || !session->has_key_pair) continue;
    if (!session->is_to_hub() && !notifies_peers) continue;
    session->hello.announce(now);
    if (session->is_to_hub()) node_.paths.hub_client.announce_to(now, *session);
    wake(*session);
  }
}

// Either side may have rejected the other's certificate because of a wrong clock. A new handshake
// makes both present them again.
void Sessions::handle_clock_step(Instant now) {
  // Handshakes from now on carry the new time. If a crash lost it and the clock fell back, peers
  // would reject all later ones as replays.
  handshakes_.record_sent(now, wireguard::Timestamp::from_wall(wall(now)));
  if (handshakes_.take_dirty()) out_.store(handshakes_.take_unsaved());
  for (const auto& [handle, session] : sessions_.all()) {
    const bool is_rejected = session->has_key_pair && !session->hello.is_complete();
    if (is_rejected && !session->wg_client) device_.start_handshake(now, handle);
  }
}

void Sessions::handle_peer_accepted(Instant now, Session& session,
                                    const HelloHandler::Accepted& accepted) {
  using enum Messaging::ChannelsState;
  const auto channels = node_.messaging.begin_incarnation(now, session, accepted.epoch);
  const AcceptedPeer peer{.is_new = !accepted.was_ready || accepted.has_restarted,
                          .is_reset = channels == kNew,
                          .needs_sync = channels != kUnchanged || !accepted.was_ready};
  node_.paths.handle_peer_accepted(now, session, peer);
  if (peer.needs_sync) {
    dispatcher.discard_replication(session);
    node_.trust.replication.handle_session_up(session, accepted.records_digest);
  }
  node_.members.handle_peer_accepted(now, session, peer);
  node_.routing.routes.schedule_reconcile(now);
  if (node_.hub) node_.hub->handle_peer_accepted(now, session, peer);
  node_.coordination.handle_peer_accepted(now, session, peer);
  // No hub lists this peer, and messages may be waiting for its name.
  const Peer* entry = directory_.find(*session.id);
  if (peer.is_new && !config_.hub && !session.id->is_hub() && entry && !entry->is_online())
    observer_->nodes_changed(now);
}

void Sessions::handle_route_change(Instant now, Session& session) {
  node_.paths.handle_route_change(now, session);
  dispatcher.handle_outcomes(now, session);
  wake(session);
  if (session.id) emit(PeerChanged{*session.id});
}

void Sessions::handle_default_route_change(const Session& session) {
  if (session.id) node_.paths.relay_server.move(*session.id, *session.default_route());
}

void Sessions::handle_peer_disconnected(const Id& id) {
  node_.members.cluster.session_down(id);
  node_.trust.replication.handle_session_down(id);
}

void Sessions::handle_session_closing(Session& session, const Error& reason) {
  node_.messaging.end_session(session, reason);
  node_.paths.handle_session_closing(session);
  duplicates.forget(session.handle);
  crashes.forget(session.handle);
}

void Sessions::handle_candidate_accepted(Instant now, Session& session,
                                         const wireguard::Route& from, Bytes packet) {
  dispatcher.record_activity(now, session, from);
  if (!packet.empty()) dispatcher.handle_plaintext(now, session, from, packet);
}

}  // namespace ginnel::node

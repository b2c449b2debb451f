#include "node/members/members.h"

#include "node/hub/hub.h"
#include "node/paths/paths.h"

namespace ginnel::node {

Members::Members(NodeState& state, RecordService& records, const Streams& streams, Paths& paths,
                 Hub* hub)
    : admission(state.context(), state.trust, state.directory, records, leases_of(hub),
                registrar_of(hub), paths.hub_client),
      cluster(state.context(), state.identity, state.trust),
      directory(state.context(), state.trust.pins(), state.directory, registrar_of(hub),
                paths.manager),
      health(state.context()),
      reaper(state.context(), state.trust.pins(), state.directory, state.handshakes,
             registrar_of(hub), leases_of(hub), paths.hub_client, cluster, streams),
      self_(state.self),
      rng_(state.rng) {}

void Members::start(Instant now, const PersistentState& stored, bool is_only_node) {
  cluster.await_sync(now, is_only_node);
  directory.start(now, stored, is_only_node);
}

void Members::handle_peer_accepted(Instant now, Session& session, const AcceptedPeer& peer) {
  if (peer.is_reset) health.handle_session_reset(*session.id);
  if (peer.needs_sync) {
    cluster.session_up(now, session);
    health.handle_session_up(session);
  }
  if (peer.is_new || peer.is_reset) directory.handle_session_up(now, session);
}

void Members::handle_hubs_changed(Instant now) {
  directory.handle_hubs_changed(now);
  cluster.handle_nodes_changed(now);
}

void Members::handle_registrations_changed(Instant now) {
  directory.read_own_directory(now);
  cluster.handle_nodes_changed(now);
}

void Members::handle_trust_changed(Instant now) {
  cluster.handle_trust_changed(now);
  directory.retry_listings(now);
}

void Members::handle_self_changed(Instant now, const PeerRecord& before) {
  cluster.set_certified(now, self_);
  if (self_.name == before.name) return;
  cluster.rename(now, rng_.fork("gossip"));
  directory.retry_listings(now);
}

void Members::handle_timeout(Instant now) {
  directory.handle_timeout(now);
  cluster.handle_timeout(now);
  if (reaper.handle_timeout(now)) directory.retry_listings(now);
  admission.handle_timeout(now);
}

}  // namespace ginnel::node

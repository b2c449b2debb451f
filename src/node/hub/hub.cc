#include "node/hub/hub.h"

#include "node/hub/enrollment_server.h"
#include "node/trust/trust.h"

namespace ginnel::node {

Hub::Hub(NodeState& state, Trust& trust, const LocalEndpoints& local_endpoints, RelayServer& relay,
         std::uint64_t epoch)
    : registrar(state.context(), state.identity, state.trust.authority(), trust.replication,
                state.directory, local_endpoints, relay, epoch),
      leases_(std::make_unique<LeaseIssuer>(state.context(), state.identity, state.trust,
                                            trust.replication, trust.registry)),
      enrollment_(std::make_unique<EnrollmentServer>(state.context(), state.trust,
                                                     trust.replication, *leases_)) {}

Hub::~Hub() = default;

void Hub::start(Instant now, const PersistentState& stored) {
  enrollment_->start(now, stored);
  registrar.start(now, stored);
}

void Hub::handle_join(Instant now, Session& session, ConstBytes body) {
  enrollment_->handle_join(now, session, body);
}

void Hub::handle_resync_response(Instant now, const Session& session, ConstBytes body) {
  enrollment_->handle_resync_response(now, session, body);
}

void Hub::handle_peer_accepted(Instant now, Session& session, const AcceptedPeer& peer) {
  if (peer.is_reset) registrar.directory().reset_watches(*session.id);
  enrollment_->handle_session_up(now, session);
}

bool Hub::review_leases(Instant now, const RecordChanges& changes) {
  return leases_->handle_records(now, changes);
}

void Hub::handle_records(Instant now, const RecordChanges& changes) {
  if (changes.affects_hubs()) registrar.advertise(now);
  registrar.handle_records(now, changes);
}

void Hub::handle_sync(Instant now) { leases_->establish(now); }

void Hub::handle_stored(std::uint64_t ticket) { enrollment_->handle_stored(ticket); }

void Hub::handle_store_failed(std::uint64_t ticket) { enrollment_->handle_store_failed(ticket); }

}  // namespace ginnel::node

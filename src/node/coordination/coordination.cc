#include "node/coordination/coordination.h"

namespace ginnel::node {

Coordination::Coordination(NodeState& state, Messaging& messaging, const RecordService& records,
                           std::uint64_t epoch, Rng election_rng, Rng lock_rng, Rng kv_rng)
    : election(state.context(), state.identity, state.trust, std::move(election_rng), epoch),
      locks(state.context(), state.identity, election, std::move(lock_rng)),
      kv(state.context(), messaging.sender(), messaging.receiver(), state.identity,
         state.trust.authority(), records, std::move(kv_rng)),
      identity_(state.identity) {}

void Coordination::start(Instant now, const PersistentState& stored) {
  if (!identity_.uses_shared_secret()) election.start(now, stored);
  locks.start();
}

void Coordination::handle_peer_accepted(Instant now, Session& session, const AcceptedPeer& peer) {
  if (peer.is_reset) kv.handle_peer_restarted(*session.id);
  election.handle_session_ready(now, session);
}

void Coordination::handle_timeout(Instant now) {
  election.handle_timeout(now);
  locks.handle_timeout(now);
  kv.handle_timeout(now);
}

}  // namespace ginnel::node

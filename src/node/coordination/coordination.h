// The subsystem for what all nodes must agree on at once: the Master, locks and the key-value
// store. See docs/design/election.md and kv.md.
#pragma once
#include "node/coordination/kv/kv_service.h"
#include "node/coordination/master/election_manager.h"
#include "node/coordination/master/lock_service.h"
#include "node/core/accepted_peer.h"
#include "node/core/node_state.h"
#include "node/messaging/messaging.h"

namespace ginnel::node {

class Coordination {
 public:
  Coordination(NodeState& state, Messaging& messaging, const RecordService& records,
               std::uint64_t epoch, Rng election_rng, Rng lock_rng, Rng kv_rng);
  void start(Instant now, const PersistentState& stored);

  void handle_peer_accepted(Instant now, Session& session, const AcceptedPeer& peer);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earliest_of(election.next_timeout(), locks.next_timeout(), kv.next_timeout());
  }

  ElectionManager election;
  LockService locks;
  KvService kv;

 private:
  const LocalIdentity& identity_;
};

}  // namespace ginnel::node

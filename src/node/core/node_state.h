// The state that a node's components share. Subsystems are constructed from the whole struct; a
// component receives the subset in component.h, plus any other member that it asks for.
#pragma once
#include "node/core/component.h"
#include "node/core/identity/handshake_history.h"
#include "node/core/identity/local_identity.h"
#include "node/core/persistent_state.h"

namespace ginnel::node {

struct NodeState {
  NodeState(Config node_config, LocalIdentity local_identity, const PersistentState& stored,
            std::uint64_t epoch, Rng node_rng, Instant now, Wall wall);

  NodeContext context() {
    return {config, self, clock, directory, sessions, device, out, services, idle, work};
  }

  Config config;
  LocalIdentity identity;
  PeerRecord self;
  Rng rng;
  Clock clock;
  Outputs out;
  Directory directory;
  TrustStore trust;
  HandshakeHistory handshakes;
  wireguard::Device device;
  SessionTable sessions;
  Services services;
  IdleTracker idle{config, clock.sampled_at};
  WorkBudget work{[this](const Id& id) { return trust.authority().admin_key_of(id) != nullptr; }};
};

}  // namespace ginnel::node

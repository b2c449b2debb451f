#include "node/trust/trust.h"

namespace ginnel::node {

Trust::Trust(NodeState& state)
    : borrowed_time(state),
      replication(state.context(), state.identity, state.trust.authority()),
      registry(state.trust.authority(), state.self.identity_key),
      certificate(state.context(), state.identity, state.self, state.trust, replication),
      deregistration(state.context(), state.identity, replication),
      observer_(state.services.observer) {}

void Trust::handle_stored(std::uint64_t ticket) {
  certificate.handle_stored(ticket);
  replication.handle_stored(ticket);
}

void Trust::handle_store_failed(std::uint64_t ticket) {
  replication.handle_store_failed(ticket);
  certificate.handle_store_failed(ticket);
}

void Trust::handle_clock_step(Instant now) {
  certificate.handle_trust_changed(now);
  replication.sync_all();
}

void Trust::handle_timeout(Instant now) {
  observer_->records_changed(now);
  replication.handle_timeout(now);
  deregistration.handle_timeout(now);
  certificate.handle_timeout(now);
}

}  // namespace ginnel::node

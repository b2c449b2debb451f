// The subsystem that keeps the signed records in step with the network, and this node's certificate
// current. See docs/design/authority.md and identity.md.
#pragma once
#include "node/core/node_state.h"
#include "node/trust/borrowed_time.h"
#include "node/trust/certificate_manager.h"
#include "node/trust/deregistration.h"
#include "node/trust/record_service.h"
#include "proto/records/registry.h"

namespace ginnel::node {

class Trust {
 public:
  explicit Trust(NodeState& state);

  void handle_stored(std::uint64_t ticket);
  void handle_store_failed(std::uint64_t ticket);
  void handle_clock_step(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    if (borrowed_time.has_stepped()) return Instant{};  // immediately
    return earliest_of(replication.next_timeout(), deregistration.next_timeout(),
                       certificate.next_timeout());
  }

  BorrowedTime borrowed_time;
  RecordService replication;
  const records::Registry registry;
  CertificateManager certificate;
  Deregistration deregistration;

 private:
  Service<ChangeObserver> observer_;
};

}  // namespace ginnel::node

// Permanently retires this node's identity. Call request(), leave the gossip cluster, then call
// start() to have a hub release the name and address. Emits Deregistered with the result.
#pragma once
#include "node/core/component.h"
#include "node/core/identity/local_identity.h"
#include "node/trust/deregister_retry.h"
#include "node/trust/record_service.h"

namespace ginnel::node {

class Deregistration : Component {
 public:
  Deregistration(const NodeContext& context, const LocalIdentity& own, RecordService& records)
      : Component(context), own_(own), records_(records) {}

  // Returns false, after emitting Deregistered, if no hub needs to be contacted.
  bool request();
  void start(Instant now) { retry_.start(now); }
  void handle_revoked(const Session& hub);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return retry_.next_timeout(); }

 private:
  const LocalIdentity& own_;
  RecordService& records_;
  DeregisterRetry retry_;
};

}  // namespace ginnel::node

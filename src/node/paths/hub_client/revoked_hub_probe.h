// Occasionally contacts revoked hubs, in case a stolen admin key revoked them.
//
// A node behind a NAT could otherwise never learn of that key's removal. It rejects the hub's
// HELLO, and the hub responds with whatever proof it has.
#pragma once
#include "node/core/component.h"

namespace ginnel::node {

class RevokedHubProbe : Component {
 public:
  RevokedHubProbe(const NodeContext& context, const records::Authority& authority)
      : Component(context),
        session_control_(context.services.session_control),
        authority_(authority) {}

  void handle_trust_changed(Instant now);
  void handle_timeout(Instant now, bool has_online_hub);
  std::optional<Instant> next_timeout() const { return next_; }

 private:
  Service<SessionControl> session_control_;
  const records::Authority& authority_;
  std::vector<records::RecordPtr> hubs_;  // their last HubInfo
  std::size_t probes_ = 0;
  std::optional<wireguard::PeerHandle> session_;
  Instant since_;
  std::optional<Instant> next_;
};

}  // namespace ginnel::node

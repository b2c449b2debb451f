#include "node/certificate/deregistration.h"

namespace ginnel::node {

using wire::RejectCode;

bool Deregistration::request() {
  // Nothing to do for a network's only hub, or in a shared-secret network, which has no revocation.
  // Ephemeral nodes are forgotten without one.
  if (self_.is_ephemeral || own_.uses_shared_secret() ||
      (own_.network_key && sessions_.hubs().empty())) {
    emit(Deregistered{});
    return false;
  }
  if (config_.hub) {
    emit(Deregistered{Error{
        Errc::kDenied,
        "the name " + self_.name + " was not released: revoking a hub requires the network key",
        "on another hub with the network key, run: ginnel revoke " + self_.name}});
    return false;
  }
  retry_.request();
  return true;
}

void Deregistration::handle_timeout(Instant now) {
  if (retry_.take_expired(now)) {
    return emit(Deregistered{Error{
        Errc::kHubUnreachable, "the name " + self_.name + " was not released: no hub is reachable",
        "on a hub, run: ginnel revoke " + self_.name}});
  }
  if (!retry_.take_due(now)) return;
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (hub->rejection() == RejectCode::kRevoked)
      return handle_rejected(*hub, RejectCode::kRevoked);
    if (hub->is_ready()) {
      (void)sessions_.push_frame(*hub, wire::Goodbye{wire::Goodbye::Reason::kDeregister});
    }
    if (retry_.is_retry()) device_.start_handshake(now, handle);
  }
}

// A kRevoked rejection serves as the acknowledgment.
void Deregistration::handle_rejected(const Session& hub, RejectCode code) {
  if (!hub.is_to_hub() || !retry_.finish()) return;
  if (code == RejectCode::kRevoked) return emit(Deregistered{});
  emit(Deregistered{Error{
      Errc::kDenied, "the name " + self_.name + " was not released: the hub rejected the request",
      "on a hub, run: ginnel revoke " + self_.name}});
}

}  // namespace ginnel::node

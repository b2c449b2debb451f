#include "node/trust/deregistration.h"

#include "base/problem_ids.h"

namespace ginnel::node {

using wire::RejectCode;

bool Deregistration::request() {
  // Nothing to do for a network's only hub, or in a shared-secret network, which has no revocation.
  // Ephemeral nodes are forgotten without one.
  if (self_.is_ephemeral || own_.uses_shared_secret() ||
      (config_.hub && sessions_.hubs().empty())) {
    emit(Deregistered{});
    return false;
  }
  if (config_.hub) {
    emit(Deregistered{
        Error{Errc::kDenied,
              "the name " + self_.name + " was not released: only an admin can retire a hub",
              hints::kAskToRetire,
              {self_.name}}});
    return false;
  }
  retry_.request();
  return true;
}

void Deregistration::handle_timeout(Instant now) {
  if (retry_.take_expired(now)) {
    return emit(
        Deregistered{Error{Errc::kHubUnreachable,
                           "the name " + self_.name + " was not released: no hub is reachable",
                           hints::kAskToRevoke,
                           {self_.name}}});
  }
  if (!retry_.take_due(now)) return;
  // It stays out of the local set, or a failed attempt would take effect later.
  const records::RecordPtr departure =
      records::sign_record(own_.identity, own_.network, {0, records::to_seconds(wall(now))},
                           records::Departure{own_.chain});
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (hub->hub.is_revoked) continue;
    if (hub->rejection() == RejectCode::kRevoked) return handle_revoked(*hub);
    if (hub->is_ready()) records_.send_frame(*hub, wire::FrameType::kProof, {&departure, 1});
    if (retry_.is_retry()) device_.start_handshake(now, handle);
  }
}

// The rejection serves as the acknowledgment.
void Deregistration::handle_revoked(const Session& hub) {
  if (hub.is_to_hub() && !hub.hub.is_revoked && retry_.finish()) emit(Deregistered{});
}

}  // namespace ginnel::node

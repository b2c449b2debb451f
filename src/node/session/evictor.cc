#include "node/session/evictor.h"

namespace ginnel::node {

using wire::RejectCode;

void Evictor::revalidate_sessions(Instant now) {
  admission_.reset_expiry();
  if (trust_.revoked().remove_expired(wall(now))) {
    out_.store("revocations", trust_.revoked().write());
  }
  std::vector<wireguard::PeerHandle> to_evict;
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id) continue;
    const Peer* peer = directory_.find(*session->id);
    const bool is_valid = peer && admission_.is_still_valid(now, peer->record);
    if (is_valid) admission_.track_expiry(peer->record.not_after);
    if (!is_valid) to_evict.push_back(handle);
  }
  for (const wireguard::PeerHandle handle : to_evict) {
    Session* session = find(handle);
    if (!session) continue;
    const Id id = *session->id;
    const Peer* peer = directory_.find(id);
    const bool is_revoked = !peer || trust_.revoked().revokes(peer->record);
    const std::string reason = is_revoked ? " was revoked" : " has an expired certificate";
    send_final_rejection(now, *session,
                         is_revoked ? RejectCode::kRevoked : RejectCode::kCertificateExpired,
                         is_revoked ? hub_.revocation_reason(id) : "the node" + reason);
    evict(now, *session, {Errc::kUnreachable, "the peer" + reason, ""});
    out_.notice(Notice::Level::kInfo, "", id.text() + reason + "; session closed");
  }
}

void Evictor::evict_disallowed(Instant now) {
  std::vector<wireguard::PeerHandle> to_evict;
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->id && !admission_.is_allowed(*session->id)) to_evict.push_back(handle);
  }
  for (const wireguard::PeerHandle handle : to_evict) {
    Session& session = *find(handle);
    const Id id = *session.id;
    send_final_rejection(now, session, RejectCode::kNotAllowed,
                         id.text() + " is not on the allowlist");
    evict(now, session, {Errc::kDenied, "peer is no longer allowed", ""});
    out_.notice(Notice::Level::kInfo, "", id.text() + " is no longer allowed; session closed");
  }
  out_.forwarding_changed();
}

// Tells a registered peer that it is evicted. It would otherwise notice only after several missed
// heartbeats.
void Evictor::send_final_rejection(Instant now, Session& session, RejectCode code,
                                   std::string_view text) {
  if (!hub_.is_registered(*session.id)) return;
  packets_.send_immediately(now, session, wire::Rejected{wire::FrameType::kHello, code, text});
}

// Suspends the KCP streams instead of discarding them, because the peer may be readmitted.
void Evictor::evict(Instant now, Session& session, const Error& reason) {
  hub_.unregister(now, *session.id);
  if (session.is_to_hub()) hub_client_.mark_lost(now, session);
  messaging_.suspend(session, reason);
  session_control_.drop_session(session.handle, reason);
}

}  // namespace ginnel::node

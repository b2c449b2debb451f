#include "node/sessions/evictor.h"

#include "node/hub/registrar.h"

namespace ginnel::node {

using wire::RejectCode;

void Evictor::handle_trust_changed(Instant now) {
  if (trust_.pins().refresh(trust_.authority())) admission_.schedule_store(now);
  (void)trust_.pins().claim(self_);
  std::vector<Id> removed;
  for (const auto& [id, peer] : directory_.peers()) {
    if (trust_.may_be_outdated(peer.record)) update_record(peer.record);
    const auto rejection = trust_.check(peer.record, validation_time(now));
    if (rejection && rejection->code != RejectCode::kCertificateExpired) removed.push_back(id);
  }
  revalidate_sessions(now);
  evict_too_old(now);
  for (const Id& id : removed) {
    session_control_.unregister(now, id);
    nodes_.remove(id);
    emit(PeerChanged{id});
  }
  for (const auto& [id, peer] : directory_.peers()) admission_.track_end(peer.record);
  out_.forwarding_changed();
}

void Evictor::update_record(const PeerRecord& before) {
  PeerRecord record = trust_.describe(*trust_.parse(before.chain), before.chain);
  record.is_verified = before.is_verified;
  if (record == before) return;
  nodes_.set_record(record);
  emit(PeerChanged{record.id});
}

void Evictor::revalidate_sessions(Instant now) {
  admission_.reset_expiry();
  std::vector<std::pair<Session*, Rejection>> to_evict;
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id) continue;
    const Peer* peer = directory_.find(*session->id);
    const auto rejection = peer ? trust_.check(peer->record, validation_time(now))
                                : rejection_for(records::Verdict::kRevoked);
    if (rejection) {
      to_evict.emplace_back(session.get(), *rejection);
    } else {
      admission_.track_expiry(peer->record.not_after);
    }
  }
  for (const auto& [session, rejection] : to_evict) {
    const Id id = *session->id;
    const std::string detail = rejection.text == kNodeWasRevoked ? "" : " (" + rejection.text + ")";
    const std::string reason = rejection.code == RejectCode::kRevoked ? " was revoked" + detail
                               : rejection.code == RejectCode::kCertificateExpired
                                   ? " has an expired certificate"
                                   : " needs a new lease";
    send_final_rejection(now, *session, rejection.code, rejection.text);
    evict(now, *session, {Errc::kUnreachable, "the peer" + reason, ""});
    out_.notice(Notice::Level::kInfo, {}, id.text() + reason + "; session closed");
  }
  // A hub that renews its own lease is welcome again.
  if (!to_evict.empty()) hub_client_.refresh_hubs(now);
}

// Such a node cannot read the records of this level, so it could not enforce the policy. It stays a
// member, and returns once it is upgraded.
void Evictor::evict_too_old(Instant now) {
  const records::Level level = trust_.authority().level();
  std::vector<Session*> to_evict;
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id || !session->is_ready()) continue;
    if (session->hello.negotiated().version < requirement_of(level).wire_version)
      to_evict.push_back(session.get());
  }
  const std::string reason = " is too old for network level " + std::to_string(level);
  for (Session* session : to_evict) {
    const Id id = *session->id;
    send_final_rejection(now, *session, RejectCode::kVersion, too_old_text(level));
    evict(now, *session, {Errc::kVersion, "the peer" + reason, "upgrade the peer"});
    out_.notice(Notice::Level::kInfo, {}, id.text() + reason + "; session closed");
  }
  if (!to_evict.empty()) hub_client_.refresh_hubs(now);
}

void Evictor::evict_disallowed(Instant now) {
  std::vector<Session*> to_evict;
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->id && !admission_.is_allowed(*session->id)) to_evict.push_back(session.get());
  }
  for (Session* session : to_evict) {
    const Id id = *session->id;
    send_final_rejection(now, *session, RejectCode::kNotAllowed,
                         id.text() + " is not on the allowlist");
    evict(now, *session, {Errc::kDenied, "peer is no longer allowed", ""});
    out_.notice(Notice::Level::kInfo, {}, id.text() + " is no longer allowed; session closed");
  }
  out_.forwarding_changed();
}

// Tells a registered peer that it is evicted. It would otherwise notice only after several missed
// heartbeats.
void Evictor::send_final_rejection(Instant now, Session& session, RejectCode code,
                                   std::string_view text) {
  if (!registrar_ || !registrar_->is_registered(*session.id) ||
      !admission_.may_send_rejection(*session.id))
    return;
  packets_.send_immediately(now, session, wire::Rejected{wire::FrameType::kHello, code, text});
}

// Suspends the KCP streams instead of discarding them, because the peer may be readmitted.
void Evictor::evict(Instant now, Session& session, const Error& reason) {
  session_control_.unregister(now, *session.id);
  if (session.is_to_hub()) hub_client_.mark_lost(now, session);
  messaging_.suspend(session, reason);
  session_control_.drop_session(session.handle, reason);
}

}  // namespace ginnel::node

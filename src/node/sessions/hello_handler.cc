#include "node/sessions/hello_handler.h"

#include <algorithm>

#include "base/problem_ids.h"
#include "node/hub/registrar.h"
#include "node/trust/borrowed_time.h"

namespace ginnel::node {

using wire::FrameType;
using wire::RejectCode;

namespace {

// Dates are checked after signatures and standing. A hub whose certificate fails only on those
// counts too, because the time that it failed by may be another hub's mistake.
bool is_authenticated_hub(const Session& session, ConstBytes chain,
                          const Result<PeerRecord, Rejection>& verdict) {
  if (!session.has_proven_key()) return false;
  if (verdict ? !verdict->id.is_hub() : verdict.error().code != RejectCode::kCertificateExpired)
    return false;
  const auto certificate = records::parse_certificate(chain);
  return certificate && certificate->id().is_hub() && certificate->session == session.key;
}

}  // namespace

void HelloHandler::handle_hello(Instant now, Session& session, const wireguard::Route& from,
                                ConstBytes body) {
  const auto hello = out_.parsed(wire::parse_hello(body));
  if (!hello) return;
  wire::Hello own;
  own.version_min = requirement_of(records_.level()).wire_version;
  const auto negotiated = wire::negotiate(own, *hello);
  // JOIN follows, and is rejected if there is no common version. Unlike this HELLO, it is metered.
  if (!hello->has_certificate()) {
    if (negotiated && !session.is_ready()) session.hello.set_negotiated(*negotiated);
    return;
  }
  if (!negotiated) return reject_version(now, session, *hello);

  const bool has_proven_key = session.has_proven_key();
  auto record = admission_.admit(now, hello->chain, has_proven_key ? &session : nullptr);
  if (is_authenticated_hub(session, hello->chain, record))
    borrowed_time_.handle_hub_hello(now, *hello);
  if (record && record->session_key != session.key &&
      !session_manager_.apply_key_rotation(now, session, *record)) {
    record = Fail(Rejection{
        RejectCode::kCertificateInvalid, "certificate does not match the session key", {}});
  }
  const bool id_changed = record && session.id && *session.id != record->id;
  if (id_changed && !has_proven_key) {
    record =
        Fail(Rejection{RejectCode::kCertificateInvalid, "certificate belongs to another node", {}});
  }
  if (record) {
    if (const auto rejection = admission_.check_allowlist(session, *record))
      record = Fail(*rejection);
  }
  if (!record) {
    const Rejection& reason = record.error();
    if (reason.code == RejectCode::kRevoked) {
      const auto certificate = records::parse_certificate(hello->chain);
      if (certificate && !admission_.may_send_rejection(certificate->id())) return;
    }
    session.has_genuine_certificate |= reason.code == RejectCode::kRevoked ||
                                       reason.code == RejectCode::kUnconfirmed ||
                                       reason.code == RejectCode::kCertificateExpired;
    hub_client_.handle_certificate_rejected(session, reason.code);
    out_.forwarding_changed(session.handle);
    admission_.report_rejection(now, session, reason);
    if (is_persistent_rejection(reason.code)) session.hello.send_once();
    // A restarted peer may need the time in a hub's HELLO before it can accept a new lease, but the
    // session of its previous incarnation would send none.
    if (registrar_ && reason.code == RejectCode::kCertificateExpired && session.is_ready() &&
        session.hello.classify(hello->epoch, session.key_pair_created) ==
            HelloExchange::Epoch::kNewer) {
      if (session.id) session_manager_.unregister(now, *session.id);
      session.hello.start(now);
    }
    admission_.offer_remedy(now, session, hello->chain, reason.code);
    return reject(session, reason);
  }
  using Epoch = HelloExchange::Epoch;
  const Epoch epoch = session.hello.classify(hello->epoch, session.key_pair_created);
  if (epoch == Epoch::kStale) {
    return reject(session,
                  {RejectCode::kStaleEpoch, "a newer incarnation of this node exists", {}});
  }
  if (id_changed && session.hello.peer_epoch() != 0) {
    return replace_session(now, session, from, *record);
  }
  if (session.is_to_hub() && !record->id.is_hub()) hub_client_.remove_link(now, session);
  session.hello.set_negotiated(*negotiated);
  accept_hello(now, session, *hello, *record, epoch == Epoch::kNewer);
  duplicates_.resolve_duplicate(now, session);
}

void HelloHandler::reject(Session& session, const Rejection& reason) {
  (void)sessions_.push_frame(session, wire::Rejected{FrameType::kHello, reason.code, reason.text});
}

void HelloHandler::reject_version(Instant now, Session& session, const wire::Hello& hello) {
  // The peer was just upgraded, and this HELLO of its previous incarnation was delayed.
  if (session.hello.classify(hello.epoch, session.key_pair_created) == HelloExchange::Epoch::kStale)
    return;
  // A peer that crashes and is rolled back finds its session still open here.
  if (session.is_ready()) {
    if (session.id) session_manager_.unregister(now, *session.id);
    session.hello.start(now);
  }
  session.hello.send_once();
  hub_client_.set_rejection(session, RejectCode::kVersion);
  out_.forwarding_changed(session.handle);
  const bool is_peer_newer = hello.version_min > wire::kWireVersion;
  const auto certificate = records::parse_certificate(hello.chain);
  if (certificate && !is_peer_newer) {
    // The certificate is not verified, so anyone can present it. For the same reason, all unknown
    // peers share one rate limit.
    const std::string peer =
        session.id ? session.id->text() : "a node that claims to be " + certificate->id().text();
    out_.warn_rate_limited(now, session.id ? session.next_notice : next_version_warning_, {},
                           "refused " + peer + ": its release of Ginnel is older than " +
                               requirement_of(records_.level()).release_text(),
                           hints::kShowLevel);
  }
  reject(session, {RejectCode::kVersion,
                   is_peer_newer ? "it runs a release of Ginnel that is too old for this node"
                                 : too_old_text(records_.level())});
}

void HelloHandler::accept_hello(Instant now, Session& session, const wire::Hello& hello,
                                const PeerRecord& record, bool is_newer) {
  const bool was_ready = session.is_ready();
  session.hello.accept(now, hello, session.key_pair_created, sessions_.epoch_history(record.id));
  device_.make_permanent(session.handle);
  // A hub relays only for the incarnation that it has accepted, so peers check direct handshakes.
  if (!config_.hub && !record.id.is_hub())
    device_.pin_endpoint(session.handle, Nanoseconds::max(), kSocket);
  if (session.has_proven_key()) assign_key_owner(now, session, record);
  if (Session* old = find(record.id); old && old != &session) migrate_session(now, *old, session);
  nodes_.set_record(record);
  sessions_.bind(session, record.id);
  session_manager_.record_handshake(now, session);
  admission_.track_expiry(record.not_after);
  if (registrar_) registrar_->record_version(now, record.id, hello.software_version);
  delegate_.handle_peer_accepted(now, session,
                                 {.epoch = hello.epoch,
                                  .was_ready = was_ready,
                                  .has_restarted = is_newer,
                                  .records_digest = hello.records_digest});
  sessions_.wake(session);
  out_.emit(PeerChanged{record.id});
}

// The peer has proved possession of the session key, which invalidates all other claims to it.
void HelloHandler::assign_key_owner(Instant now, Session& session, const PeerRecord& record) {
  const Error reason{Errc::kUnreachable, "peer's session key belongs to another node", ""};
  for (const Id& id : directory_.claimants(record.session_key)) {
    if (id == record.id) continue;
    session_manager_.unregister(now, id);
    if (session.id == id) {
      messaging_.end_session(session, reason);
      session.packets.clear();
      sessions_.unbind(id);
      session.id.reset();
    } else if (const Session* other = find(id); other && other->key == record.session_key) {
      session_manager_.drop_session(other->handle, reason);
    }
    nodes_.remove(id);
    out_.emit(PeerChanged{id});
  }
  nodes_.set_record(record);
  nodes_.set_key_owner(record.session_key, record.id);
}

// The session belonged to another node, which may still have its key pairs. Replaces it with a new
// session for the key's actual holder.
void HelloHandler::replace_session(Instant now, Session& session, const wireguard::Route& from,
                                   const PeerRecord& record) {
  const auto hub_endpoints = hub_client_.retire_key(now, session, record.session_key);
  assign_key_owner(now, session, record);
  session_manager_.drop_session(
      session.handle, {Errc::kUnreachable, "peer's session key belongs to another node", ""});
  if (!hub_endpoints.empty()) return hub_client_.add(now, record.session_key, hub_endpoints);
  Session* new_session =
      find(record.id) ? nullptr : session_manager_.create_session(now, record.session_key);
  if (!new_session) return;
  session_manager_.set_route(now, *new_session, from);
  device_.start_handshake(now, new_session->handle);
}

// The peer completed a handshake with a rotated key before we had its new certificate. Moves queued
// packets and KCP streams to the new session.
void HelloHandler::migrate_session(Instant now, Session& old, Session& session) {
  std::ranges::move(old.packets, std::back_inserter(session.packets));
  const auto hub_endpoints = hub_client_.retire_key(now, old, session.key);
  Messaging::move_channels(now, old, session);
  sessions_.retire(std::exchange(session.repair, std::move(old.repair)));
  // Unbind first, so that other components keep their state for this peer.
  sessions_.unbind(*std::exchange(old.id, std::nullopt));
  session_manager_.drop_session(old.handle, {Errc::kUnreachable, "peer rotated its key", ""});
  hub_client_.add(now, session.key, hub_endpoints);  // no effect unless it is a hub
}

void HelloHandler::handle_rejected(Instant now, Session& session, ConstBytes body) {
  const auto rejected = out_.parsed(wire::parse<wire::Rejected>(body));
  if (!rejected) return;
  if (rejected->code == RejectCode::kNotRegistered) {
    hub_client_.handle_not_registered(now, session);
    return;
  }
  const bool is_revoked = rejected->code == RejectCode::kRevoked;
  if (is_revoked) deregistration_.handle_revoked(session);
  // The other node may not know a new hub, or that an admin key was removed.
  const bool is_unconfirmed = rejected->code == RejectCode::kUnconfirmed;
  // A hub renews an admin's expired lease, but may not know of the appointment.
  const bool is_renewable =
      rejected->code == RejectCode::kCertificateExpired && records_.is_admin_node();
  if ((is_revoked || is_unconfirmed || is_renewable) &&
      (session.id || session.is_to_hub() || session.has_genuine_certificate))
    records_.send_proof(now, session);
  if (session.is_to_hub() && !session.is_to_online_hub()) {
    hub_client_.set_rejection(session, rejected->code);
  }
  if (rejected->code == RejectCode::kDuplicateIdentity) {
    return duplicates_.handle_duplicate_identity(now, session, rejected->text);
  }
  if (is_persistent_rejection(rejected->code) && rejected->frame_type == FrameType::kHello) {
    // Retry later: the allow list may change, or the revocation may be undone.
    session.hello.back_off(now, kRejectedBackoff);
    messaging_.streams().fail_all(session, {Errc::kUnreachable, "the peer rejected this node", ""});
    hub_client_.handle_evicted(now, session, *rejected);
    if (is_revoked) election_manager_.handle_revoked(now, session);
  }
  if (is_unconfirmed && !session.hello.is_unanswered()) return;  // the proof usually settles it
  const std::string sender = session.id ? session.id->text() : session.key.base64();
  const bool is_conflict =
      rejected->code == RejectCode::kNameTaken || rejected->code == RejectCode::kAddressTaken;
  // Exclude hub sessions, because HubClient reports their rejections.
  const bool denied = rejected->code == RejectCode::kNotAllowed && !session.is_to_hub();
  std::string text = sender + " rejected this node: " + std::string(rejected->text);
  if (is_conflict) text += " and is claimed by " + self_.id.text();
  out_.warn_rate_limited(now, session.next_notice,
                         is_conflict ? Errc::kNameClash
                         : denied    ? Errc::kDenied
                                     : ProblemCode(),
                         std::move(text));
  const bool is_for_address = rejected->code == RejectCode::kAddressTaken &&
                              rejected->frame_type == FrameType::kHello &&
                              identity_.uses_shared_secret();
  if (is_for_address && hub_client_.is_address_authority(session))
    certificate_.reallocate_address(now);
}

void HelloHandler::handle_goodbye(Instant now, Session& session, ConstBytes body) {
  const auto goodbye = out_.parsed(wire::parse<wire::Goodbye>(body));
  if (!goodbye || !session.id) return;
  if (registrar_) {
    registrar_->handle_goodbye(now, *session.id);
  } else {
    session_manager_.unregister(now, *session.id);
  }
  const Error reason{Errc::kUnreachable, "the peer left", ""};
  if (session.is_to_hub()) {
    messaging_.streams().fail_all(session, reason);
    const std::chrono::milliseconds downtime(goodbye->downtime_ms);
    return hub_client_.handle_goodbye(now, session, downtime);
  }
  session_manager_.drop_session(session.handle, reason);
}

}  // namespace ginnel::node

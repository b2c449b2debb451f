#include "node/members/admission_control.h"

#include "node/hub/lease_issuer.h"

#include <algorithm>

#include "node/hub/registrar.h"
#include "proto/wire/identity.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;

// Batches writes during mass enrollment.
constexpr Nanoseconds kPinsStoreDelay = 5s;
// Listed certificates that are verified at once, which is all of them in a small network.
constexpr TokenBucket kEagerVerificationLimit{32, 10s};

// In a large network, most peers have no pin that would protect their name and address. What no
// admin has signed for a hub must therefore stay as this node first saw it.
bool has_hub_changed_claim(const TrustStore& trust, const records::Certificate& certificate,
                           const PeerRecord& record) {
  if (!record.id.is_hub() || trust.authority().uses_shared_secret()) return false;
  const Pins::Entry* pin = trust.pins().find(record.id);
  if (pin && pin->is_from_certificate() &&
      pin->provenance.invitation == record.provenance.invitation)
    return pin->claim() != record.claim();
  return trust.authority().is_address_disputed(certificate);
}

}  // namespace

Result<PeerRecord, Rejection> AdmissionControl::admit(Instant now, ConstBytes chain,
                                                      const Session* sender) {
  auto certificate = trust_.parse(chain);
  const Peer* known = certificate ? directory_.find(certificate->id()) : nullptr;
  if (!known || !known->record.is_verified || known->record.chain != chain)
    certificate = trust_.authenticate(chain);
  if (!certificate) return Fail(certificate.error());
  if (certificate->id().is_hub() && !trust_.authority().is_hub(certificate->id()))
    records_.merge(certificate->list());
  PeerRecord record = trust_.describe(*certificate, SharedBytes(chain));

  // A forged listing must not keep a genuine certificate out.
  if (known && known->record.chain != chain) verify(record.id);
  for (auto conflict = trust_.pins().find_conflict(record); conflict && !verify(conflict->holder);)
    conflict = trust_.pins().find_conflict(record);
  return accept(now, *certificate, std::move(record), sender);
}

bool AdmissionControl::is_uncontested(const PeerRecord& record) const {
  return !record.id.is_hub() && record.former_ids.empty() && !directory_.find(record.id) &&
         !trust_.pins().contains(record.id) && !trust_.pins().find_conflict(record) &&
         !directory_.has_session_key(record.session_key);
}

Result<PeerRecord, Rejection> AdmissionControl::admit_listed(Instant now, ConstBytes chain) {
  // A daemon needs every name at once, because it hands them to the host's resolver.
  const bool may_defer = !config_.hub && !config_.forwarding_threads && !has_seen_forgery_;
  if (const auto certificate = trust_.parse(chain); certificate && may_defer) {
    PeerRecord record = trust_.describe(*certificate, SharedBytes(chain));
    record.is_verified = false;
    if (is_uncontested(record) && !kEagerVerificationLimit.try_consume(now, eager_bucket_))
      return accept(now, *certificate, std::move(record), nullptr);
  }
  auto record = admit(now, chain, nullptr);
  has_seen_forgery_ |= !record && !trust_.authenticate(chain);
  return record;
}

bool AdmissionControl::verify(const Id& id) {
  const Peer* peer = directory_.find(id);
  const Pins::Entry* pin = trust_.pins().find(id);
  if (peer ? peer->record.is_verified : !pin || pin->is_verified) return true;
  if (peer && trust_.authenticate(peer->record.chain)) {
    PeerRecord record = peer->record;
    record.is_verified = true;
    nodes_.set_record(record);
    if (trust_.pins().claim(record)) schedule_store(clock_.sampled_at);
    return true;
  }
  has_seen_forgery_ = true;
  trust_.pins().release(id);
  emit(PeerChanged{id});
  nodes_.remove(Id(id));
  return false;
}

Result<PeerRecord, Rejection> AdmissionControl::accept(Instant now,
                                                       const records::Certificate& certificate,
                                                       PeerRecord record, const Session* sender) {
  if (auto rejection = trust_.check_standing(record, validation_time(now))) return Fail(*rejection);
  if (auto rejection =
          check_dates(certificate, clock_.validation_time(now, certificate.not_before())))
    return Fail(*rejection);
  // Otherwise a hub could capture the traffic to any address, by leasing it to itself.
  if (!config_.overlay_v4.contains(*record.ipv4()))
    return Fail(
        Rejection{RejectCode::kCertificateInvalid, "address is outside the network's range"});
  if (is_foreign_key(record, sender))
    return Fail(
        Rejection{RejectCode::kCertificateInvalid, "the session key belongs to another node"});

  // If a thief has disputed an honest hub's address, this code makes that hub send a proof, with
  // its binding or the thief's revocation.
  if (has_hub_changed_claim(trust_, certificate, record))
    return Fail(Rejection{RejectCode::kUnconfirmed, "a hub cannot change its own name or address"});

  const Pins::Entry* pin = trust_.pins().find(record.id);
  if (pin && record.serial < pin->serial) {
    if (pin->session_key != record.session_key)
      return Fail(Rejection{RejectCode::kCertificateInvalid,
                            "the session key was superseded by a newer certificate"});
    const Peer* known = directory_.find(record.id);
    if (known && known->record.is_newer_than(record) &&
        !trust_.check(known->record, validation_time(now)))
      return known->record;
  }
  if (const auto conflict = check_wg_client_conflict(record)) return Fail(*conflict);
  reclaimer_->reclaim_for(now, record);
  const auto pinned = trust_.pins().claim(record);
  if (!pinned)
    return Fail(trust_.check(record, validation_time(now))
                    .value_or(Rejection{RejectCode::kNameTaken, "too many pinned names"}));
  if (*pinned && record.is_verified) schedule_store(now);
  track_end(record);
  if (leases_) leases_->handle_admitted(now, certificate);
  return record;
}

void AdmissionControl::offer_remedy(Instant now, Session& session, ConstBytes chain,
                                    RejectCode code) {
  const bool needs_lease = code == RejectCode::kUnconfirmed ||
                           code == RejectCode::kCertificateExpired ||
                           code == RejectCode::kNameTaken || code == RejectCode::kAddressTaken;
  if (!needs_lease || !leases_ || !leases_->is_enabled()) return;
  const auto certificate = trust_.authenticate(chain);
  if (!certificate || certificate->session != session.key) return;
  // The node may not know that its lease is void, or which hubs can sign another.
  if (code != RejectCode::kCertificateExpired) records_.send_proof(now, session);
  leases_->renew(now, session, *certificate);
}

void AdmissionControl::handle_renew(Instant now, Session& session) {
  const Peer* peer = directory_.find(*session.id);
  if (peer) leases_->renew(now, session, *trust_.parse(peer->record.chain));
}

// A node can put any key in its certificate, so several claims may coexist until a handshake proves
// ownership.
bool AdmissionControl::is_foreign_key(const PeerRecord& record, const Session* sender) const {
  if (record.session_key == device_.public_key()) return record.id != self_.id;
  const auto holder = directory_.key_owner(record.session_key);
  if (!holder || *holder == record.id) return false;
  return !sender || sender->key != record.session_key;
}

// A stale or stolen hub may assign a WireGuard client's address to a node, which could then
// intercept or spoof the client's traffic.
std::optional<Rejection> AdmissionControl::check_wg_client_conflict(
    const PeerRecord& record) const {
  for (const Address& address : record.addresses) {
    const bool is_local = sessions_.find_wg_client(Prefix::host(address)) != nullptr;
    if (!is_local && !names_->clients().holds(address)) continue;
    return Rejection{RejectCode::kAddressTaken, address.text() + " belongs to a WireGuard client",
                     PinConflict{address.text(), true, self_.id, record.id}};
  }
  return std::nullopt;
}

// Shared-secret networks do not persist pins: without revocation, a lost node would hold its name
// forever.
void AdmissionControl::schedule_store(Instant now) {
  if (trust_.authority().uses_shared_secret()) return void(trust_.pins().take_unsaved());
  if (!pins_due_) pins_due_ = now + kPinsStoreDelay;
}

void AdmissionControl::handle_timeout(Instant now) {
  if (!pins_due_ || *pins_due_ > now) return;
  pins_due_.reset();
  out_.store(trust_.pins().take_unsaved());
  if (registrar_) registrar_->store_sightings();
}

std::optional<Instant> AdmissionControl::next_timeout() const {
  return earlier(pins_due_, earliest_expiry_ ? std::optional(clock_.deadline_for(*earliest_expiry_))
                                             : std::nullopt);
}

void AdmissionControl::track_expiry(Wall not_after) {
  if (!earliest_expiry_ || not_after < *earliest_expiry_) earliest_expiry_ = not_after;
}

void AdmissionControl::track_end(const PeerRecord& record) {
  const records::Tenure tenure = trust_.authority().tenure_of(record.provenance);
  if (tenure.end != 0) track_expiry(records::end_of(tenure));
}

// --- Allowlist

bool AdmissionControl::is_on_allowlist(const PeerRecord& record) const {
  return std::ranges::any_of(*config_.allow, [&](const Id& id) { return record.has_id(id); });
}

// Configured hubs are implicitly allowed.
bool AdmissionControl::is_allowed(const Id& id) const {
  if (!config_.allow || id == self_.id) return true;
  if (std::ranges::count(*config_.allow, id) > 0) return true;
  if (const Peer* peer = directory_.find(id); peer && is_on_allowlist(peer->record)) return true;
  const Session* session = find(id);
  return session && hub_client_.is_configured(session->key);
}

std::optional<Rejection> AdmissionControl::check_allowlist(const Session& session,
                                                           const PeerRecord& record) const {
  if (hub_client_.is_configured(session.key) || is_allowed(record.id) || is_on_allowlist(record))
    return std::nullopt;
  return Rejection{RejectCode::kNotAllowed, record.id.text() + " is not on the allowlist", {}};
}

void AdmissionControl::report_rejection(Instant now, Session& session, const Rejection& reason) {
  if (reason.code == RejectCode::kNotAllowed) {
    return warn_rate_limited(now, session, Errc::kDenied, "rejected: " + reason.text);
  }
  // Hubs hand over the name of an ephemeral node at slightly different times.
  if (!reason.conflict || trust_.pins().ephemeral().contains(reason.conflict->holder)) return;
  warn_rate_limited(now, session, Errc::kNameClash,
                    reason.conflict->value + " belongs to " + reason.conflict->holder.text() +
                        " and is claimed by " + reason.conflict->claimant.text());
}

}  // namespace ginnel::node

#include "node/session/admission_control.h"

#include <algorithm>

#include "proto/wire/identity.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;

// Batches writes during mass enrollment.
constexpr Nanoseconds kPinsStoreDelay = 5s;

}  // namespace

Result<PeerRecord, Rejection> AdmissionControl::admit(Instant now, ConstBytes chain,
                                                      const Session* sender) {
  auto record = trust_.inspect(chain, wall(now));
  if (!record && record.error().code == RejectCode::kCertificateExpired) {
    if (auto readmitted = hub_.readmitted_record(now, chain)) record = *std::move(readmitted);
  }
  if (!record) {
    auto confirmed = hub_.confirmed_record(now, chain);
    if (!confirmed) return Fail(with_revocation_reason(record.error(), chain));
    record = *std::move(confirmed);
  }
  if (hub_.members().is_revoked(record->id)) {
    return Fail(Rejection{RejectCode::kRevoked, hub_.revocation_reason(record->id), {}});
  }
  if (is_foreign_key(*record, sender)) {
    return Fail(
        Rejection{RejectCode::kCertificateInvalid, "the session key belongs to another node", {}});
  }
  const Peer* known = directory_.find(record->id);
  const bool is_old = known && known->record.is_newer_than(*record);
  const bool has_old_key = is_old && known->record.session_key != record->session_key;
  if (has_old_key || hub_.members().has_newer_key(*record)) {
    return Fail(Rejection{RejectCode::kCertificateInvalid,
                          "the session key was superseded by a newer certificate",
                          {}});
  }
  // Prefer the newer certificate unless it has expired or its hub is revoked.
  if (is_old && is_still_valid(now, known->record)) return known->record;
  if (const auto conflict = check_wg_client_conflict(*record)) return Fail(*conflict);
  reclaimer_->reclaim_for(now, *record);
  const auto pinned = trust_.pin(*record);
  if (!pinned) return Fail(pinned.error());
  if (*pinned) schedule_store(now);
  hub_.record_certificate(now, *record);
  return record;
}

Rejection AdmissionControl::with_revocation_reason(Rejection rejection, ConstBytes bytes) const {
  const auto chain = wire::parse_chain(bytes);
  if (rejection.text != kNodeWasRevoked || !chain) return rejection;
  rejection.text = hub_.revocation_reason(
      wire::derive_id(trust_.network(), chain->leaf.role, chain->leaf.identity));
  return rejection;
}

// A hub can put any key in a certificate, so several claims may coexist until a handshake proves
// ownership.
bool AdmissionControl::is_foreign_key(const PeerRecord& record, const Session* sender) const {
  if (record.session_key == device_.public_key()) return record.id != self_.id;
  const auto holder = directory_.key_owner(record.session_key);
  if (!holder || *holder == record.id) return false;
  return !sender || sender->key != record.session_key;
}

// A hub may unknowingly assign a local WireGuard client's address to a node, which could then
// intercept or spoof the client's traffic.
std::optional<Rejection> AdmissionControl::check_wg_client_conflict(
    const PeerRecord& record) const {
  const std::vector<Prefix> client_prefixes = sessions_.wg_client_prefixes();
  for (const Address& address : record.addresses) {
    if (std::ranges::count(client_prefixes, Prefix::host(address)) == 0) continue;
    return Rejection{RejectCode::kAddressTaken,
                     address.text() + " belongs to a WireGuard client of " + self_.id.text(),
                     PinConflict{address.text(), true, self_.id, record.id}};
  }
  return std::nullopt;
}

bool AdmissionControl::is_still_valid(Instant now, const PeerRecord& record) const {
  if (hub_.members().is_revoked(record.id)) return false;
  if (trust_.is_still_valid(record, wall(now))) return true;
  const bool is_invalid = trust_.revoked().contains(record.id) || record.not_after <= wall(now);
  return !is_invalid && hub_.members().is_confirmed(record.id);
}

// Shared-secret networks do not persist pins: without revocation, a lost node would hold its name
// forever.
void AdmissionControl::schedule_store(Instant now) {
  if (!hub_.uses_shared_secret() && !pins_due_) pins_due_ = now + kPinsStoreDelay;
}

void AdmissionControl::handle_timeout(Instant now) {
  if (!pins_due_ || *pins_due_ > now) return;
  pins_due_.reset();
  hub_.store_registry();
}

std::optional<Instant> AdmissionControl::next_timeout() const {
  return earlier(pins_due_, earliest_expiry_ ? std::optional(clock_.to_instant(*earliest_expiry_))
                                             : std::nullopt);
}

void AdmissionControl::track_expiry(Wall not_after) {
  if (!earliest_expiry_ || not_after < *earliest_expiry_) earliest_expiry_ = not_after;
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
    return warn_rate_limited(now, session, std::string(code_name(Errc::kDenied)),
                             "rejected: " + reason.text);
  }
  if (!reason.conflict) return;
  warn_rate_limited(now, session, "E_NAME_CLASH",
                    reason.conflict->value + " belongs to " + reason.conflict->holder.text() +
                        " and is claimed by " + reason.conflict->claimant.text());
}

}  // namespace ginnel::node

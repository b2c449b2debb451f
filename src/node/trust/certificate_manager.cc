#include "node/trust/certificate_manager.h"

#include "base/problem_ids.h"
#include "node/core/identity/bootstrap.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kRenewRetry = 60s;
// Retry delay while no hub is online, e.g. at startup.
constexpr Nanoseconds kNoHubRetry = 2s;
// Debounces rejections of the same address by several hubs.
constexpr Nanoseconds kReallocationInterval = 2s;
// How long a node still accepts that it has lost a conflict, after its contestable period or its
// token has expired. It may have been offline when its hub decided that.
constexpr Nanoseconds kConflictMemory = 14 * 24h;
// How long after its enrollment an ephemeral node lets its hub remove a suffix.
constexpr Nanoseconds kSuffixRemovalWindow = 10min;

}  // namespace

// --- Renewal

// A hub's standing does not depend on the lease in its certificate.
bool CertificateManager::is_acceptable(Wall time, const records::Membership& membership) const {
  return !check_dates(membership, time) &&
         (config_.hub ||
          trust_.authority().check(membership.provenance()) == records::Verdict::kValid);
}

Wall CertificateManager::renewal_time(Wall time) const {
  const records::Certificate certificate = current();
  if (!is_acceptable(time, certificate)) return time;
  const auto lifetime = certificate.lifetime();
  return std::min(records::to_wall(certificate.grant().expiry),
                  certificate.not_before() + lifetime) +
         -(lifetime * 2 / 3);
}

void CertificateManager::schedule_renewal(Instant now) {
  const Wall time = clock_.validation_time(now, current().not_before());
  renew_at_ = now + std::max<Nanoseconds>(renewal_time(time) - time, 0ns);
}

// Asks each hub in turn, so that none can let the lease run out.
void CertificateManager::renew(Instant now) {
  renew_at_ = now + kRenewRetry;
  if (config_.hub || own_.uses_shared_secret()) return lease_to_self(now, *self_.ipv4());
  std::vector<Session*> online;
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (hub->is_to_online_hub()) online.push_back(hub);
  }
  if (online.empty()) return void(renew_at_ = now + kNoHubRetry);
  sessions_.send_control(*online[attempts_++ % online.size()], wire::ControlType::kRenew, {});
}

void CertificateManager::lease_to_self(Instant now, const Address& ipv4) {
  records::Membership next = current();
  // The lease would replace the only evidence that the clock is behind.
  if (clock_.lead && is_clock_unset(next, wall(now))) return;
  records::Lease lease = next.grant();
  lease.ipv4 = ipv4;
  lease.expiry = records::to_seconds(wall(now) + records::kLeaseLifetime);
  next.lease = records::sign_record(
      own_.identity, own_.network,
      {records::next_version(wall(now), next.lease->version), records::to_seconds(wall(now))},
      lease);
  if (!is_acceptable(wall(now), next)) return;  // the clock is out of range
  if (config_.hub) records_.publish(now, next.lease);
  reissue(now, next);
}

// The rival's lease must come from another hub. Only an ephemeral node's name can also be
// reassigned by a single hub, which cannot forge the rival's enrollment.
bool CertificateManager::proves_conflict(Wall time, const records::Membership& offer,
                                         const std::optional<records::Membership>& rival) const {
  const records::Authority& authority = trust_.authority();
  if (!rival || rival->id() == self_.id || !authority.is_hub(rival->provenance().issuer) ||
      !authority.verify_signatures(*rival) || !is_acceptable(time, *rival))
    return false;
  const records::Certificate own = current();
  // A stolen hub could have signed any contestable_until, so the token's expiry bounds it.
  const bool is_recent =
      time < records::to_wall(std::min(own.grant().contestable_until, own.terms().expiry)) +
                 kConflictMemory;
  const bool is_concurrent = rival->lease->signer != offer.lease->signer && is_recent;
  const bool may_rename = (is_concurrent || self_.is_ephemeral) && offer.grant().has_suffix &&
                          authority.name_of(*rival) == self_.name;
  const bool may_renumber = is_concurrent && rival->grant().ipv4 == own.grant().ipv4 &&
                            config_.overlay_v4.contains(offer.grant().ipv4);
  return (may_rename || offer.grant().has_suffix == own.grant().has_suffix) &&
         (may_renumber || offer.grant().ipv4 == own.grant().ipv4);
}

void CertificateManager::handle_lease(Instant now, Session& session, ConstBytes body) {
  if (config_.hub || !session.is_to_hub()) return out_.count_drop(DropReason::kUnauthorized);
  const std::vector<records::RecordPtr> list = records::parse_records(body);
  const auto offer = out_.parsed(records::Membership::from(list));
  if (!offer || offer->provenance().enrollment != self_.provenance.enrollment) return;
  // If the offer agrees with the clock, it is the current lease that has the wrong date.
  const bool agrees = !is_clock_unset(*offer, wall(now)) && !check_dates(*offer, wall(now));
  const Wall time = agrees ? wall(now) : validation_time(now);
  if (!is_acceptable(time, *offer) || !trust_.authority().permits(*offer) ||
      !trust_.authority().verify_signatures(*offer))
    return;

  // A crashed predecessor may have held the name.
  const bool regains_name = self_.is_ephemeral && !offer->grant().has_suffix &&
                            offer->grant().ipv4 == self_.ipv4() &&
                            offer->provenance().issuer == self_.provenance.issuer &&
                            time < records::to_wall(self_.enrolled_at) + kSuffixRemovalWindow;
  if (offer->enrolled_name() == self_.enrolled_name && offer->grant().ipv4 == self_.ipv4()) {
    // A stolen hub could offer a lease that is about to expire, in place of a better one.
    const bool is_improvement =
        !is_acceptable(time, current()) || offer->not_after() > time + offer->lifetime() * 3 / 4;
    if (renewal_time(time) <= time && is_improvement) reissue(now, *offer);
  } else if (regains_name) {
    reissue(now, *offer);
    out_.notice(Notice::Level::kInfo, {}, "this node is now " + self_.name);
  } else if (proves_conflict(
                 time, *offer,
                 records::Membership::from(std::span(list).subspan(offer->list().size())))) {
    reissue(now, *offer);
    out_.notice(Notice::Level::kWarning, Errc::kNameClash,
                "this node's name or address is taken; it is now " + self_.name + " at " +
                    self_.ipv4()->text());
  }
}

// Of the two nodes, the one that the rejecting hub saw later has to move.
void CertificateManager::reallocate_address(Instant now) {
  if (next_reallocation_ && now < *next_reallocation_) return;
  next_reallocation_ = now + kReallocationInterval;
  const std::vector<Prefix> clients = sessions_.wg_client_prefixes();
  const auto address =
      find_free_address(self_.id, config_.overlay_v4, [&](const Address& candidate) {
        return !lost_addresses_.contains(candidate) && !trust_.pins().holder_of(candidate) &&
               !names_->clients().holds(candidate) && !any_covers(clients, Prefix::host(candidate));
      });
  if (!address)
    return out_.notice(Notice::Level::kError, Errc::kAddressInUse,
                       "no free address in " + config_.overlay_v4.text());
  out_.notice(
      Notice::Level::kInfo, {},
      self_.ipv4()->text() + " is in use by another node; using " + address->text() + " instead");
  lost_addresses_.insert(*self_.ipv4());
  lease_to_self(now, *address);
}

// --- Signing

void CertificateManager::handle_trust_changed(Instant now) {
  const records::Certificate certificate = current();
  // The date on which the certificate was signed bounds the borrowed time, and a node that always
  // renews before its clock is set would never advance it.
  const Wall signed_at = records::to_wall(certificate.sequence / (1s / 1us));
  const bool is_undated = !check_dates(certificate, wall(now)) &&
                          signed_at + records::kClockGrace < certificate.not_before();
  if (is_undated || trust_.authority().name_of(certificate) != certificate.name)
    reissue(now, certificate);
  install(now, own_.chain);
}

ByteVector CertificateManager::sign(Instant now, const records::Membership& membership,
                                    const crypto::SessionPublic& key) const {
  return records::sign_certificate({membership, key, records::next_version(wall(now), self_.serial),
                                    trust_.authority().name_of(membership)},
                                   own_.identity);
}

// During a rotation, the stored certificate must keep matching the new key.
void CertificateManager::reissue(Instant now, const records::Membership& membership) {
  if (rotation_) return;
  ByteVector chain = sign(now, membership, device_.public_key());
  out_.store("certificate", chain);
  install(now, std::move(chain));
}

void CertificateManager::install(Instant now, ByteVector chain) {
  own_.chain = std::move(chain);
  const PeerRecord before =
      std::exchange(record_, trust_.describe(current(), SharedBytes(own_.chain)));
  schedule_renewal(now);
  if (before != record_) observer_->self_changed(now, before);
}

// --- Session key rotation

std::uint64_t CertificateManager::store_rotation(const crypto::SessionSecret& key,
                                                 ConstBytes chain) {
  ByteVector stored = to_vector(key.bytes());
  stored.insert(stored.end(), chain.begin(), chain.end());
  return out_.store("rotation", std::move(stored));
}

// Persists the new key before using it, or a crash would leave no valid key.
Result<void, Error> CertificateManager::rotate_session_key(Instant now, crypto::SessionSecret key) {
  if (rotation_)
    return Fail(Error{Errc::kExists, "key rotate: a rotation is already in progress",
                      hints::kListNodeKeys});
  ByteVector chain = sign(now, current(), crypto::derive_public_key(key));
  const std::uint64_t ticket = store_rotation(key, chain);
  rotation_.emplace(Rotation{std::move(key), std::move(chain), ticket});
  return {};
}

void CertificateManager::handle_stored(std::uint64_t ticket) {
  if (rotation_ && rotation_->ticket == ticket) rotation_->is_stored = true;
}

void CertificateManager::handle_store_failed(std::uint64_t ticket) {
  if (rotation_ && rotation_->ticket == ticket) rotation_->is_stored = false;
}

void CertificateManager::finish_rotation(Instant now) {
  if (!rotation_ || !rotation_->is_stored.has_value()) return;
  Rotation rotation = *std::exchange(rotation_, std::nullopt);
  KeyRotated result;
  if (*rotation.is_stored) {
    own_.session = rotation.key.clone();
    device_.change_key(now, std::move(rotation.key));
    install(now, std::move(rotation.chain));
  } else {
    store_rotation(own_.session, own_.chain);  // supersedes the write that the driver is retrying
    result.error =
        Error{Errc::kFile, "key rotate: cannot store the new key", hints::kCheckDiskForKey};
  }
  handle_trust_changed(now);  // this node may have been renamed during the commit
  emit(std::move(result));
}

void CertificateManager::handle_timeout(Instant now) {
  if (renew_at_ && *renew_at_ <= now) renew(now);
}

std::optional<Instant> CertificateManager::next_timeout() const { return renew_at_; }

}  // namespace ginnel::node

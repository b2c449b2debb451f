#include "node/certificate/certificate_manager.h"

#include <algorithm>

#include "proto/wire/renewal.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kRenewRetry = 60s;
// Retry delay while no hub is online, e.g. at startup.
constexpr Nanoseconds kNoHubRetry = 2s;
// On timeout the old key stays in use.
constexpr Nanoseconds kRotationTimeout = 10s;
// Debounces rejections of the same address by several hubs.
constexpr Nanoseconds kReallocationInterval = 2s;

}  // namespace

PeerRecord make_local_record(const LocalIdentity& identity, const TrustStore& trust, Wall wall) {
  auto record = trust.verify(identity.chain, wall);
  if (record) return *std::move(record);
  // Expired certificate or wrong clock. Continue with a partial record; renewal or the hub
  // diagnosis will surface the problem.
  PeerRecord out;
  out.id = identity.id();
  out.identity_key = crypto::derive_public_key(identity.identity);
  out.session_key = crypto::derive_public_key(identity.session);
  const auto chain = wire::parse_chain(identity.chain);
  if (chain) {
    out.name = chain->leaf.name;
    if (chain->leaf.ipv4) out.addresses.push_back(*chain->leaf.ipv4);
    out.serial = chain->leaf.serial;
    out.key_binding = chain->leaf.key_binding;
  }
  out.addresses.push_back(chain ? wire::certified_ipv6(chain->leaf, identity.network)
                                : wire::overlay_ipv6(identity.network, out.id));
  out.chain = SharedBytes(identity.chain);
  return out;
}

void CertificateManager::schedule_renewal(Instant now) {
  const auto chain = wire::parse_chain(own_.chain);
  if (!chain) return;
  const Wall issued = Wall{} + std::chrono::seconds(chain->leaf.not_before_seconds);
  Wall due = issued + std::chrono::seconds(chain->leaf.lifetime_seconds / 3);
  if (issued > wall(now) + wire::kClockGrace) due = wall(now);  // our clock was ahead
  // `ginnel init` issues the first hub's certificate without a delegation, which other hubs require
  // to accept its tokens.
  const bool is_first_hub = own_.network_key && config_.hub && !own_.uses_shared_secret();
  if (is_first_hub && !chain->leaf.delegation) due = wall(now);
  renew_at_ = now + std::max<Nanoseconds>(due - wall(now), 0ns);
}

// Completes the partial record left by a wrong clock at startup.
void CertificateManager::handle_clock_step(Instant now) {
  const auto record =
      self_.not_after == Wall{} ? trust_.verify(own_.chain, wall(now)) : Fail(Rejection{});
  if (record) return install(now, *record);
  schedule_renewal(now);
}

std::optional<Instant> CertificateManager::next_timeout() const {
  const auto next = earlier(renew_at_, reissue_at_);
  return rotation_ ? earlier(next, rotation_->deadline) : next;
}

void CertificateManager::renew(Instant now) {
  renew_at_ = now + kRenewRetry;
  applying_overrides_ = false;
  if (!own_.network_key) {
    rejected_by_.clear();
    if (!request_renewal(now, own_.session)) renew_at_ = now + kNoHubRetry;
    return;
  }
  const auto chain = self_issue(now, device_.public_key(), self_.ipv4());
  if (chain) accept_chain(now, *chain);
}

void CertificateManager::apply_overrides(Instant now) {
  reissue_at_.reset();
  if (trust_.tags_of(self_) == self_.tags && trust_.next_name_of(self_) == self_.name) return;
  reissue_at_ = now + kNoHubRetry;
  if (rotation_) return;
  applying_overrides_ = true;
  rejected_by_.clear();
  if (!own_.network_key && !request_renewal(now, own_.session)) return;
  reissue_at_ = now + kRenewRetry;
  if (!own_.network_key) return;
  if (const auto chain = self_issue(now, device_.public_key(), self_.ipv4()))
    accept_chain(now, *chain);
}

// Signs with the local network key. Allocates a new address if `ipv4` is unset.
Result<ByteVector, IssueError> CertificateManager::self_issue(Instant now,
                                                              const crypto::SessionPublic& key,
                                                              std::optional<Address> ipv4) const {
  const Issuer issuer(own_.network_key->clone(), config_.overlay_v4);
  CertificateRequest request{.role = self_.id.role(),
                             .identity = self_.identity_key,
                             .session = key,
                             .name = requested_name(),
                             .key_binding = make_key_binding(now, key),
                             .after_serial = self_.serial,
                             .ipv4 = ipv4,
                             .reserved = sessions_.wg_client_prefixes(),
                             .quarantined = names_->clients().append_addresses({})};
  for (const auto& [tag, value] : trust_.tags_of(self_)) request.tags.push_back({tag, value});
  if (const auto taken = self_.ipv4(); taken && !ipv4) {
    request.reserved.push_back(Prefix::host(*taken));
  }
  return issuer.issue(request, trust_, wall(now));
}

wire::KeyBinding CertificateManager::make_key_binding(Instant now,
                                                      const crypto::SessionPublic& key) const {
  return wire::sign_key_binding(
      own_.identity, own_.network, {key, requested_name()},
      wire::next_key_binding_sequence(wall(now), self_.key_binding.sequence));
}

// Returns false if no online hub is left to try.
bool CertificateManager::request_renewal(Instant now, const crypto::SessionSecret& key) {
  for (const auto& [handle, session] : sessions_.hubs()) {
    if (!session->is_to_online_hub() || !session->has_streams()) continue;
    if (rejected_by_.contains(*session->id)) continue;
    wire::Renew message;
    const bool is_proven =
        wire::prove_possession(message, key, self_.identity_key, own_.network, session->key);
    if (!is_proven) continue;
    message.key_binding = make_key_binding(now, message.session);
    sessions_.send_control(*session, wire::ControlType::kRenew, wire::to_bytes(message));
    pending_hub_ = session->id;
    return true;
  }
  return false;
}

// Returns true, and clears the pending request, if it was sent to this session.
bool CertificateManager::match_pending_request(const Session& session) {
  if (!pending_hub_ || pending_hub_ != session.id) return false;
  pending_hub_.reset();
  return true;
}

void CertificateManager::handle_renewed(Instant now, const Session& hub, ConstBytes chain) {
  const auto parsed = wire::parse_chain(chain);
  const bool is_by_network_key = parsed && !parsed->issuer;
  if (match_pending_request(hub) || is_by_network_key) accept_chain(now, chain);
}

void CertificateManager::handle_not_renewed(Instant now, Session& hub) {
  if (!match_pending_request(hub)) return;
  rejected_by_.insert(*hub.id);
  if (request_renewal(now, rotation_ ? rotation_->key : own_.session)) return;
  warn_rate_limited(now, hub, "",
                    config_.hub ? "certificate renewal failed: no online hub has the network key"
                                : "certificate renewal was rejected by all hubs");
}

void CertificateManager::accept_chain(Instant now, ConstBytes chain) {
  const auto record = trust_.inspect(chain, wall(now));
  if (!record || record->id != self_.id || !record->is_newer_than(self_)) return;
  if (rotation_ && record->session_key == crypto::derive_public_key(rotation_->key)) {
    rotation_->chain = to_vector(chain);
    ByteVector stored = to_vector(rotation_->key.bytes());
    stored.insert(stored.end(), chain.begin(), chain.end());
    rotation_->ticket = out_.store("rotation", std::move(stored));
    return;
  }
  if (record->session_key != device_.public_key()) return;
  out_.store("certificate", to_vector(chain));
  install(now, *record);
}

void CertificateManager::install(Instant now, const PeerRecord& record) {
  const PeerRecord before = std::exchange(record_, record);
  own_.chain = to_vector(record.chain);
  schedule_renewal(now);
  // Check again soon, because another override may have arrived in the meantime.
  if (before.tags != record.tags || before.name != record.name) reissue_at_ = now + kNoHubRetry;
  observer_->self_changed(now, before);
}

// Picks a new address after a conflict. Of the two nodes, the one that the rejecting hub saw later
// has to move.
void CertificateManager::reallocate_address(Instant now) {
  if (next_reallocation_ && now < *next_reallocation_) return;
  next_reallocation_ = now + kReallocationInterval;
  const auto chain = self_issue(now, device_.public_key(), std::nullopt);
  if (!chain) {
    return out_.notice(Notice::Level::kError, "E_ADDRESS_IN_USE",
                       "no free address in " + config_.overlay_v4.text());
  }
  const std::string before = self_.addresses.front().text();
  accept_chain(now, *chain);
  out_.notice(
      Notice::Level::kInfo, "",
      before + " is in use by another node; using " + self_.addresses.front().text() + " instead");
}

// --- Network key import

Result<void, Error> CertificateManager::import_network_key(Instant now, crypto::NetworkSecret key) {
  if (crypto::derive_public_key(key) != own_.network) {
    return Fail(Error{Errc::kWrongNetwork, "the key belongs to a different network", ""});
  }
  if (own_.network_key) return {};
  own_.network_key = std::move(key);
  observer_->self_changed(now, PeerRecord(self_));
  return {};
}

// --- Session key rotation

Result<void, Error> CertificateManager::rotate_session_key(Instant now, crypto::SessionSecret key) {
  if (rotation_) {
    return Fail(
        Error{Errc::kExists, "key rotate: a rotation is already in progress", "ginnel key ls"});
  }
  const crypto::SessionPublic new_key = crypto::derive_public_key(key);
  rotation_.emplace(Rotation{std::move(key), now + kRotationTimeout, {}, {}, false});
  applying_overrides_ = false;
  if (own_.network_key) {
    const auto chain = self_issue(now, new_key, self_.ipv4());
    if (chain) accept_chain(now, *chain);
    return {};
  }
  rejected_by_.clear();
  if (request_renewal(now, rotation_->key)) return {};
  rotation_.reset();
  return Fail(Error{Errc::kHubUnreachable, "key rotate: no hub is online to certify the new key",
                    "ginnel hubs"});
}

// Persist the new key before using it, or a crash would leave no valid key.
void CertificateManager::handle_stored(std::uint64_t ticket) {
  if (rotation_ && rotation_->ticket == ticket) rotation_->is_stored = true;
}

void CertificateManager::finish_rotation(Instant now) {
  if (!rotation_ || !rotation_->is_stored) return;
  const auto record = trust_.inspect(rotation_->chain, wall(now));
  if (!record)
    return end_rotation(Error{Errc::kInternal, "key rotate: " + record.error().text, ""});
  own_.session = rotation_->key.clone();
  device_.change_key(now, std::move(rotation_->key));
  install(now, *record);
  end_rotation(std::nullopt);
}

void CertificateManager::end_rotation(std::optional<Error> error) {
  rotation_.reset();
  emit(KeyRotated{std::move(error)});
}

void CertificateManager::handle_timeout(Instant now) {
  if (renew_at_ && *renew_at_ <= now) renew(now);
  if (reissue_at_ && *reissue_at_ <= now) apply_overrides(now);
  if (!rotation_ || rotation_->deadline > now) return;
  end_rotation(Error{Errc::kTimeout, "key rotate: the new key was not certified and stored in time",
                     "ginnel hubs; the old key is still in use"});
}

}  // namespace ginnel::node

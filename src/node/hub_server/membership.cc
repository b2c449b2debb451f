// The member lifecycle on a hub: the registry, tokens, certificate renewal and revocation.
#include <algorithm>

#include "base/peer_spec.h"
#include "node/hub_server/hub_server.h"
#include "node/hub_server/name_reservations.h"
#include "proto/wire/fields.h"
#include "proto/wire/identity.h"
#include "proto/wire/renewal.h"
#include "proto/wire/resync.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::ControlType;
using wire::RejectCode;

// Returns true for the rejection codes that a genuine certificate cannot cause.
bool is_forgery(RejectCode code) {
  return code == RejectCode::kMalformed || code == RejectCode::kCertificateInvalid ||
         code == RejectCode::kWrongNetwork;
}

}  // namespace

// --- Registry

void HubServer::load_registry(Instant now, const PersistentState& stored) {
  if (auto tokens = TokenStore::parse(stored.tokens)) tokens_ = *std::move(tokens);
  if (own_.uses_shared_secret()) return;
  if (auto stored_members = MemberRegistry::parse(stored.registry))
    members_ = *std::move(stored_members);
  replicator_.start(now, stored);
  record_missed_revocations(now);
  if (!stored.registry.empty()) return resync_.start(now);
  // Persist the registry now, so that any restore of the state directory triggers a resync.
  store_registry();
}

void HubServer::store_registry() {
  out_.store("pins", trust_.pins().write());
  if (!config_.hub || own_.uses_shared_secret()) return;
  out_.store("issued", members_.write());
  if (std::exchange(tokens_dirty_, false)) out_.store("tokens", tokens_.write());
}

void HubServer::record_certificate(Instant now, const PeerRecord& record) {
  if (!config_.hub || own_.uses_shared_secret()) return;
  if (members_.update(record, wall(now))) observer_->registry_changed(now);
  name_reservations::extend(members_, record, wall(now));
  replicator_.update_member(record);
  // A hub could use up any token by naming it in a certificate. Count the redemption only if the
  // issuing hub also names itself as the enroller, so that revoking that hub undoes the redemption.
  const bool issued_by_enroller = record.issuer == record.enrolled_by;
  if (issued_by_enroller &&
      tokens_.merge_redemption(record.token, record.identity_key, record.chain)) {
    out_.store("tokens", tokens_.write());
  }
}

void HubServer::finish_resync(Instant now) {
  if (!resync_.poll_finished(now)) return;
  for (const auto& [peer, renew] : resync_.take_deferred()) {
    if (Session* session = find(peer)) handle_renew(now, *session, renew);
  }
}

// All hubs resolve conflicts identically.
void HubServer::revoke_conflict_losers(Instant now, const std::vector<Id>& losers) {
  if (losers.empty() || !issuer_) return;
  for (const Id& id : losers) {
    const MemberEntry* entry = members_.find(id);
    out_.notice(Notice::Level::kWarning, std::string(code_name(Errc::kNameClash)),
                id.text() + (entry ? " (" + entry->name + ")" : "") +
                    " revoked: another node got its name, address or token first while the hubs "
                    "were partitioned");
  }
  for (const auto& batch : issuer_->revoke(losers, wall(now)))
    revocations_->apply_revocations(now, batch);
}

// Infers a lost conflict from an earlier node with the same token, name or address.
std::string HubServer::revocation_reason(const Id& id) const {
  const MemberEntry* loser = members_.find(id);
  if (!loser || loser->revoked_seconds == 0 || loser->is_removed)
    return std::string(kNodeWasRevoked);
  if (replicator_.lost_token_conflict(id)) return "another node used the token first";
  for (const auto& [other, entry] : members_.entries()) {
    const bool was_first =
        entry.revoked_seconds == 0 && entry.since_seconds <= loser->since_seconds;
    if (other == id || !was_first) continue;
    if (entry.name == loser->name) return "another node got the name " + entry.name + " first";
    if (entry.ipv4 && entry.ipv4 == loser->ipv4)
      return "its IPv4 address was already assigned to another node";
  }
  return std::string(kNodeWasRevoked);
}

void HubServer::handle_digests(Instant now, Session& hub, ConstBytes body) {
  revoke_conflict_losers(now, replicator_.handle_digests(now, hub, body));
}

void HubServer::handle_records(Instant now, Session& hub, ConstBytes body) {
  revoke_conflict_losers(now, replicator_.handle_records(now, hub, body));
}

void HubServer::handle_session_up(Instant now, Session& session) {
  replicator_.handle_session_up(now, session);
  if (resync_.try_query(*session.id)) {
    // Allow for a slow clock on the issuing hub.
    constexpr std::uint64_t kGrace = 3600;
    const std::uint64_t newest = std::max(members_.max_serial_at_startup(), kGrace);
    sessions_.send_control(session, ControlType::kResyncRequest,
                           wire::to_bytes(wire::ResyncRequest{newest - kGrace}));
  }
  send_key_holders(session);
  const Peer* peer = directory_.find(*session.id);
  if (peer && trust_.revoked().revokes(peer->record)) certify_confirmed(now, session);
}

void HubServer::handle_resync_response(Instant now, const Session& session, ConstBytes body) {
  if (!resync_.was_queried(*session.id)) return;
  const auto known = wire::parse_resync_response(body);
  if (!known) return;
  for (const ConstBytes chain : known->chains) {
    if (!resync_.mark_seen(chain)) continue;
    const auto record = admission_->admit(now, chain);
    if (!record && is_forgery(record.error().code)) return;
  }
}

// --- Tokens

Result<TokenTerms, Error> HubServer::make_terms(Instant now, const InviteOptions& options) const {
  std::vector<wire::Tag> tags = options.tags;
  std::ranges::sort(tags);
  if (!wire::are_valid_tags(tags)) {
    return Fail(Error{
        Errc::kUsage,
        "cannot invite: at most 16 tags and 256 bytes in total, with unique keys of 1 to 64 bytes",
        "ginnel invite --help"});
  }
  const bool would_clash = options.uses != 1 && !options.is_ephemeral;
  if (!options.name.empty() && (!wire::is_valid_name(options.name) || would_clash)) {
    return Fail(Error{Errc::kUsage,
                      "cannot invite: --name takes 1 to 63 characters from a-z, 0-9 and -, and "
                      "requires a single-use token",
                      "ginnel invite --help"});
  }
  if (options.is_ephemeral && options.role == Role::kHub)
    return Fail(
        Error{Errc::kUsage, "cannot invite: a hub cannot be ephemeral", "ginnel invite --help"});
  TokenTerms out{.role = options.role,
                 .expiry_seconds = wire::unix_seconds(wall(now) + options.ttl),
                 .uses = options.uses,
                 .tags = std::move(tags),
                 .name = options.name,
                 .grants_network_key = options.with_network_key,
                 .is_ephemeral = options.is_ephemeral};
  if (options.replace.empty()) return out;
  if (auto added = add_predecessor(now, options.replace, out); !added) return Fail(added.error());
  return out;
}

Result<std::string, Error> HubServer::invite(Instant now, const InviteOptions& options) {
  if (!config_.hub || !issuer_) {
    return Fail(Error{Errc::kNotAHub, "cannot invite: this node is not a hub",
                      "run `ginnel invite` on a hub; see `ginnel hubs`"});
  }
  if (own_.uses_shared_secret()) {
    return Fail(Error{Errc::kSharedSecret,
                      "cannot invite: shared-secret networks do not use tokens",
                      "copy the secret file to the new node, set network.secret_file in its "
                      "ginnel.toml, and run `ginnel init --name N`"});
  }
  if (!issuer_->may_issue(options.role)) {
    return Fail(Error{Errc::kNotAHub, "cannot invite a hub: this hub does not have the network key",
                      key_holder_hint(now)});
  }
  if (auto allowed = validate_key_invite(options); !allowed) return Fail(allowed.error());
  const auto terms = make_terms(now, options);
  if (!terms) return Fail(terms.error());
  wire::Token token;
  token.role = options.role;
  token.network = own_.network;
  token.secret = wire::TokenSecret::generate(rng_);
  token.expiry_seconds = terms->expiry_seconds;
  token.is_ephemeral = terms->is_ephemeral;
  token.hubs = token_hubs();
  if (token.hubs.empty()) {
    return Fail(Error{Errc::kConfigValue, "cannot invite: this hub has no public address",
                      "set `public` in [hub] of ginnel.toml to HOST:PORT"});
  }
  const crypto::Digest secret_hash = wire::token_secret_hash(token.secret);
  if (!replicator_.has_token_quota() || !tokens_.add(secret_hash, *terms, wall(now))) {
    return Fail(Error{Errc::kInternal, "too many active tokens", "wait until some expire"});
  }
  out_.store("tokens", tokens_.write());
  replicator_.add_token(now, secret_hash, *terms);
  return wire::encode_token(token);
}

Result<void, Error> HubServer::cancel_invite(Instant now, std::string_view tag) {
  const auto bytes = from_hex(tag);
  wire::InviteTag wanted{};
  if (bytes && bytes->size() == wanted.size()) {
    std::ranges::copy(*bytes, std::as_writable_bytes(std::span(wanted)).begin());
  }
  const auto secret_hash = tokens_.cancel(wanted);
  if (!secret_hash) {
    return Fail(Error{Errc::kTokenInvalid, "no such token: " + std::string(tag),
                      "run `ginnel invite --list` to list tokens"});
  }
  out_.store("tokens", tokens_.write());
  replicator_.cancel_token(now, *secret_hash);
  return {};
}

// --- Certificates

wire::Enrollment HubServer::admission_for_token(const wire::TokenSecret& secret) const {
  return {.hub = own_tag(), .token = wire::token_tag(wire::token_secret_hash(secret))};
}

// This hub's tag in certificates, or zero if it holds the network key.
wire::HubTag HubServer::own_tag() const {
  return own_.network_key ? wire::HubTag{} : wire::hub_tag(self_.id);
}

// Prefers the original enrollment, since another hub may have issued the current certificate.
wire::Enrollment HubServer::admission_of(const PeerRecord& record) const {
  const MemberEntry* entry = members_.find(record.id);
  return entry ? wire::Enrollment{entry->enrolled_by, entry->token}
               : wire::Enrollment{record.origin(), record.token};
}

Result<ByteVector, IssueError> HubServer::certify(Instant now, const PeerRecord& record,
                                                  const crypto::SessionPublic& key,
                                                  const wire::KeyBinding& key_binding) const {
  const MemberEntry* entry = members_.find(record.id);
  CertificateRequest request{.role = record.id.role(),
                             .identity = record.identity_key,
                             .session = key,
                             .name = record.name,
                             .key_binding = key_binding,
                             .after_serial = std::max(entry ? entry->serial : 0, record.serial),
                             .admission = admission_of(record)};
  for (const auto& [tag, value] : trust_.tags_of(record)) request.tags.push_back({tag, value});
  request.ipv4 = record.ipv4();
  request.is_ephemeral = entry ? entry->is_ephemeral : record.is_ephemeral;
  if (const auto chain = wire::parse_chain(record.chain))
    request.succession = chain->leaf.succession;
  return issuer_->issue(request, trust_, wall(now));
}

void HubServer::handle_renew(Instant now, Session& session, ConstBytes body) {
  const auto renew = wire::parse_renew(body);
  const Peer* peer = session.id ? directory_.find(*session.id) : nullptr;
  if (!renew || !peer || !config_.hub || !issuer_ || !session.has_streams()) return;
  PeerRecord record = peer->record;
  const auto is_bound_to = [&](std::string_view name) {
    return wire::verify_key_binding(renew->key_binding, record.identity_key, own_.network,
                                    {renew->session, name});
  };
  if (!is_bound_to(record.name)) {
    record.name = trust_.next_name_of(peer->record);
    if (record.name == peer->record.name || !is_bound_to(record.name)) return;
  }
  if (resync_.is_active()) return resync_.defer(session.handle, body);
  const auto reject_renewal = [&](RejectCode code) {
    sessions_.send_control(session, ControlType::kRenewRejected,
                           wire::to_bytes(wire::RenewRejected{code}));
  };
  if (!admission_->is_still_valid(now, record)) return reject_renewal(RejectCode::kRevoked);
  const auto holder = directory_.key_owner(renew->session);
  const bool has_proof =
      wire::verify_proof(*renew, record.identity_key, own_.network, own_.session);
  if (!has_proof || (holder && *holder != record.id))
    return reject_renewal(RejectCode::kNotAllowed);
  const auto chain = certify(now, record, renew->session, renew->key_binding);
  if (!chain) return reject_renewal(to_reject_code(chain.error()));
  sessions_.send_control(session, ControlType::kRenewed, *chain);
}

// --- Revocation and confirmation

Result<void, Error> HubServer::check_can_revoke() const {
  if (own_.uses_shared_secret()) {
    return Fail(Error{Errc::kSharedSecret,
                      "cannot revoke: not supported in a shared-secret network",
                      "to remove a node, create a new secret with `ginnel key new` and distribute "
                      "it to the others"});
  }
  if (config_.hub && issuer_) return {};
  return Fail(Error{Errc::kNotAHub, "cannot revoke: this node is not a hub",
                    "run `ginnel revoke` on a hub"});
}

Result<Id, Error> HubServer::resolve_member(std::string_view peer) const {
  auto id = names_->resolve(peer);
  if (id) return id;
  const PeerSpec text = PeerSpec::parse(peer, config_.network_name);
  if (const auto member = members_.find_name(text.id ? peer : text.name)) return *member;
  return id;
}

Result<Id, Error> HubServer::revoke(Instant now, std::string_view peer, bool lift) {
  if (auto allowed = check_can_revoke(); !allowed) return Fail(allowed.error());
  const KnownWgClient* client =
      names_->clients().find(PeerSpec::parse(peer, config_.network_name).name);
  if (client && !lift) return revoke_wg_client(now, *client);
  auto id = resolve_member(peer);
  // An ephemeral node that the hubs have forgotten can still return.
  if (const auto literal = Id::parse(peer);
      !id && literal && !literal->is_nil() && !literal->is_hub())
    id = *literal;
  if (!id) return id;
  if (*id == self_.id) return Fail(Error{Errc::kUsage, "a hub cannot revoke itself", ""});
  if (lift && !id->is_hub()) {
    return Fail(
        Error{Errc::kUsage,
              std::string(peer) + " is not a hub; --lift only undoes the revocations made by a hub",
              "a revoked node must rejoin with `ginnel join --new-identity`"});
  }
  if (id->is_hub() && !issuer_->has_network_key()) {
    return Fail(Error{Errc::kDenied, "cannot revoke " + std::string(peer) + ": it is a hub",
                      key_holder_hint(now)});
  }
  // Revoke the hub last: that voids its revocations, so their replacements must exist first.
  std::vector<Id> ids;
  if (id->is_hub() && !lift) ids = members_.revoked_by(wire::hub_tag(*id));
  ids.push_back(*id);
  std::vector<wire::Revocation> entries;
  for (const Id& revoked : ids) {
    wire::Revocation& entry = entries.emplace_back();
    entry.id = revoked;
    const MemberEntry* member = members_.find(revoked);
    if (member && (revoked == *id || member->is_name_retired)) entry.retired_name = member->name;
    entry.is_wg_client = member && member->is_wg_client;
    entry.is_removed = member && member->is_removed;
  }
  return issue_revocations(now, peer, std::move(entries), 0);
}

Result<Id, Error> HubServer::revoke_wg_client(Instant now, const KnownWgClient& client,
                                              std::size_t reserve) {
  if (auto allowed = check_can_revoke(); !allowed) return Fail(allowed.error());
  wire::Revocation entry;
  entry.id = client.id(own_.network, client.via);
  entry.retired_name = client.name;
  entry.is_wg_client = true;
  return issue_revocations(now, entry.retired_name, {entry}, reserve);
}

// Returns the Id in the last entry.
Result<Id, Error> HubServer::issue_revocations(Instant now, std::string_view peer,
                                               std::vector<wire::Revocation> entries,
                                               std::size_t reserve) {
  const Id signer = issuer_->has_network_key() ? Id() : self_.id;
  if (!trust_.revoked().has_quota(signer, entries.size() + reserve)) {
    return Fail(
        Error{Errc::kInternal,
              "cannot revoke " + std::string(peer) + ": this hub's revocation limit is reached",
              "use another hub; revocations expire after six months"});
  }
  const Id id = entries.back().id;
  for (const auto& batch : issuer_->sign(std::move(entries), wall(now)))
    revocations_->apply_revocations(now, batch);
  return id;
}

std::vector<Id> HubServer::dependents_of(const Id& hub) const {
  std::vector<Id> out;
  const wire::HubTag tag = wire::hub_tag(hub);
  for (const auto& [id, entry] : members_.entries()) {
    const bool depends = entry.enrolled_by == tag || replicator_.origin_of(id) == tag;
    if (depends && entry.revoked_seconds == 0 && !entry.confirmed) out.push_back(id);
  }
  return out;
}

bool HubServer::is_cut_off(const Id& id) const {
  const MemberEntry* entry = members_.find(id);
  if (!entry || entry->revoked_seconds != 0 || entry->confirmed) return false;
  return trust_.revoked().contains_hub(entry->enrolled_by) ||
         trust_.revoked().contains_hub(replicator_.origin_of(id));
}

// A confirmed node has no pin between its hub's revocation and its next connection.
bool HubServer::is_name_retired(const std::string& name) const {
  if (trust_.pins().holder_of_name(name)) return false;
  return std::ranges::any_of(members_.entries(), [&](const auto& item) {
    const auto& [id, entry] = item;
    return entry.name == name && (entry.is_name_retired || entry.confirmed || is_cut_off(id));
  });
}

// After a restore, the stored revocations can be newer than the registry.
void HubServer::record_missed_revocations(Instant now) {
  for (const ByteVector& message : trust_.revoked().messages()) {
    wire::Revocations batch = *wire::parse_revocations(message);
    std::erase_if(batch.entries, [&](const auto& entry) { return members_.is_revoked(entry.id); });
    for (const wire::Revocation& entry : batch.entries) trust_.pins().release(entry.id);
    if (!batch.entries.empty()) handle_revoked(now, batch);
  }
}

void HubServer::log_revocation(const wire::Revocation& entry, const std::string& signer) {
  const std::string& name = members_.find(entry.id)->name;
  std::string text = entry.is_wg_client ? "revoked WireGuard client " : "revoked ";
  text += (name.empty() ? "" : name + " ") + entry.id.text() + ", signed by " + signer;
  if (entry.id.is_hub())
    text += "; nodes cut off: " + std::to_string(dependents_of(entry.id).size());
  out_.notice(Notice::Level::kInfo, "", std::move(text));
}

// The registry remembers a revocation even after the signed record expires.
void HubServer::handle_revoked(Instant now, const wire::Revocations& batch) {
  if (!config_.hub) return;
  wire::HubTag signer{};
  if (batch.signer) {
    signer = wire::hub_tag(wire::derive_id(own_.network, Role::kHub, batch.signer->identity));
  }
  for (const auto& entry : batch.entries) {
    members_.revoke(entry.id, signer, wall(now));
    members_.retire_name(entry);
    log_revocation(entry, batch.signer ? batch.signer->name : "the network key");
    if (!entry.id.is_hub()) continue;
    replicator_.handle_hub_revoked(entry.id);
    for (const Id& id : members_.revoked_by(wire::hub_tag(entry.id))) {
      if (!trust_.revoked().contains(id)) members_.readmit(id);
    }
  }
  replicator_.mark_dirty();
  store_registry();
}

Result<std::vector<Id>, Error> HubServer::confirm(Instant now, std::string_view peer) {
  if (auto allowed = check_can_revoke(); !allowed) return Fail(allowed.error());
  if (!issuer_->has_network_key()) {
    return Fail(
        Error{Errc::kDenied,
              "cannot confirm " + std::string(peer) + ": this hub does not have the network key",
              key_holder_hint(now)});
  }
  auto id = resolve_member(peer);
  if (!id) return Fail(id.error());
  const std::vector<Id> ids = id->is_hub() ? dependents_of(*id) : std::vector<Id>{*id};
  for (const Id& member : ids) {
    members_.confirm(member);
    if (Session* session = find(member)) certify_confirmed(now, *session);
  }
  store_registry();
  return ids;
}

// Replaces a certificate that a revoked hub may have issued.
void HubServer::certify_confirmed(Instant now, Session& session) {
  const Peer* peer = session.id ? directory_.find(*session.id) : nullptr;
  if (!peer || !session.has_streams() || !members_.is_confirmed(*session.id)) return;
  const auto chain = certify(now, peer->record, peer->record.session_key, peer->record.key_binding);
  if (!chain) return;
  sessions_.send_control(session, ControlType::kRenewed, *chain);
}

// Requires the session key on record, since the revoked hub could certify a different one.
std::optional<PeerRecord> HubServer::confirmed_record(Instant now, ConstBytes chain) const {
  if (!issuer_ || !issuer_->has_network_key()) return std::nullopt;
  auto record = trust_.verify(chain, wall(now));
  if (!record || trust_.revoked().contains(record->id)) return std::nullopt;
  const MemberEntry* entry = members_.find(record->id);
  const bool is_confirmed = entry && entry->confirmed && entry->session == record->session_key;
  return is_confirmed ? std::optional(*std::move(record)) : std::nullopt;
}

}  // namespace ginnel::node

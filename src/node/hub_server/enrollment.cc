// Enrollment and deregistration. handle_join() validates the token, name and key, and issues a
// certificate. JOINED is sent only once the result has been persisted.
#include <algorithm>

#include "node/hub_server/hub_server.h"
#include "node/hub_server/name_reservations.h"
#include "proto/wire/network_key.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::FrameType;
using wire::RejectCode;

// Deregistrations may use only part of this hub's revocation quota; the rest is reserved for
// `ginnel revoke`. The nodes enrolled by one hub or token may use at most half of what other nodes
// have left unused.
constexpr std::size_t kDeregistrationsMax = kRevocationsPerSigner / 2;
constexpr std::size_t kManualRevocationReserve = kRevocationsPerSigner / 4;

std::string_view rejection_text(RejectCode code) {
  switch (code) {
    case RejectCode::kTokenInvalid: return "unknown token";
    case RejectCode::kTokenUsed: return "the token has no uses left";
    case RejectCode::kTokenExpired: return "the token has expired";
    case RejectCode::kTokenCancelled: return "the token was canceled";
    case RejectCode::kNotAllowed: return "the token is not valid for this role";
    case RejectCode::kNameTaken: return "the name is already in use";
    case RejectCode::kNotAHub: return "this node is not a hub";
    case RejectCode::kRevoked: return "this node was revoked and must join with a new identity";
    case RejectCode::kBusy: return "the hub is starting; try again in a few seconds";
    default: return "malformed request; the hub may be running a different ginnel version";
  }
}

std::string describe_failure(IssueError error, const Prefix& range) {
  switch (error) {
    case IssueError::kRangeFull:
      return "no free address in " + range.text() +
             "; run `ginnel revoke NAME` on a hub to release an unused one";
    case IssueError::kNotAllowed:
      return "this hub cannot enroll nodes of this role; use a token from the first hub";
    case IssueError::kNameTaken: break;
  }
  return std::string(rejection_text(to_reject_code(error)));
}

std::string describe_failure(const Rejection& rejection) {
  if (rejection.code == RejectCode::kCertificateExpired) {
    return "the hub's certificate is not currently valid: its clock is wrong or it was offline too "
           "long";
  }
  return "the hub cannot issue certificates: " + rejection.text;
}

// The suffix depends only on the Id, so a repeated JOIN gets the same name from every hub.
std::string id_suffix(const Id& id) { return "-" + to_hex(bytes_of(id.uuid()).first(3)); }

std::string with_id_suffix(const std::string& name, const Id& id) {
  const std::string suffix = id_suffix(id);
  return name.substr(0, wire::kNameBytesMax - suffix.size()) + suffix;
}

}  // namespace

// Rejects a valid JOIN for a hub-side reason, and warns the operator, who alone can fix it.
void HubServer::fail_join(Instant now, Session& session, const std::string& reason) {
  reject(session, FrameType::kJoin, RejectCode::kInternal, reason);
  out_.warn_rate_limited(now, next_join_warning_, "E_NO_NEWCOMERS",
                         "cannot enroll a node with a valid token: " + reason);
}

bool HubServer::knows_other_hubs() const {
  return std::ranges::any_of(members_.entries(), [&](const auto& entry) {
    return entry.first.is_hub() && entry.first != self_.id && entry.second.revoked_seconds == 0;
  });
}

bool HubServer::is_name_available(const std::string& name, const Id& id,
                                  const TokenTerms& terms) const {
  return trust_.pins().holder_of_name(name).value_or(id) == id && !names_->clients().find(name) &&
         !(terms.name.empty() && is_name_retired(name));
}

std::string HubServer::required_name(const wire::Join& join, const Id& id,
                                     const TokenTerms& terms) const {
  const std::string& name = terms.name.empty() ? join.name : terms.name;
  if (!terms.is_ephemeral) return name;
  const std::string suffixed = with_id_suffix(name, id);
  if (join.name == suffixed || !is_name_available(name, id, terms)) return suffixed;
  if (name.ends_with(id_suffix(id))) return name;
  // Hubs enroll without coordination, so only one of them may omit the suffix.
  const bool assigns_plain_names =
      own_.network_key && std::ranges::none_of(holders_.list(clock_.wall), [&](const Id& hub) {
        return hub < self_.id && !members_.is_revoked(hub);
      });
  return assigns_plain_names && name_reservations::can_reserve(members_, name, join.session)
             ? name
             : suffixed;
}

CertificateRequest HubServer::make_request(Instant now, const wire::Join& join, const Id& id,
                                           const TokenTerms& terms) const {
  const MemberEntry* entry = members_.find(id);
  CertificateRequest out{
      .role = join.role,
      .identity = join.identity,
      .session = join.session,
      .name = join.name,
      .key_binding = join.key_binding,
      .tags = terms.tags,
      .after_serial = entry ? entry->serial : 0,
      .preferred = entry ? entry->ipv4 : std::nullopt,
      .reserved = sessions_.wg_client_prefixes(),
      .quarantined = names_->clients().append_addresses(members_.quarantined_addresses(wall(now))),
      .admission = admission_for_token(join.secret),
      .is_ephemeral = terms.is_ephemeral};
  if (const auto last = entry ? last_certificate(id) : std::nullopt) {
    out.succession = last->succession;
    if (terms.tags.empty() && !is_cut_off(id)) out.tags = effective_tags(id, *last);
  }
  return out;
}

void HubServer::handle_join(Instant now, Session& session, ConstBytes body) {
  const auto reject_join = [&](RejectCode code) {
    reject(session, FrameType::kJoin, code, std::string(rejection_text(code)));
  };
  if (!config_.hub || !issuer_) return reject_join(RejectCode::kNotAHub);
  const auto join = wire::parse_join(body);
  if (!join || join->session != session.key) return reject_join(RejectCode::kMalformed);
  // Check the token first, so that unauthorized requests cost no signature verification.
  const auto terms = tokens_.check(join->secret, join->identity, join->role, wall(now));
  // The token may not have been replicated from another hub yet.
  const bool may_be_unsynced = !terms && terms.error() == RejectCode::kTokenInvalid &&
                               resync_.is_active() && knows_other_hubs();
  if (!terms) return reject_join(may_be_unsynced ? RejectCode::kBusy : terms.error());
  const Id id = wire::derive_id(own_.network, join->role, join->identity);
  name_reservations::release_expired(members_, wall(now));
  const std::string name = required_name(*join, id, **terms);
  if (name != join->name) return reject(session, FrameType::kJoin, RejectCode::kNameMismatch, name);
  if (!admission_->consume_signature_budget(now, session)) return;
  if (!wire::verify_join(*join, own_.network, self_.session_key)) {
    return reject_join(RejectCode::kMalformed);
  }
  if (resync_.is_active()) return reject_join(RejectCode::kBusy);
  if (members_.is_revoked(id)) return reject_join(RejectCode::kRevoked);
  const auto holder = directory_.key_owner(join->session);
  if (holder && *holder != id) {
    return reject(session, FrameType::kJoin, RejectCode::kNotAllowed,
                  "the session key belongs to another node");
  }
  const ByteVector* previous_chain = tokens_.redeemed(join->secret, join->identity);
  if (previous_chain && handle_repeated_join(now, session, *previous_chain, name)) return;
  if (names_->clients().find(name)) return reject_join(RejectCode::kNameTaken);
  if ((*terms)->name.empty() && is_name_retired(name)) {
    return reject(session, FrameType::kJoin, RejectCode::kNameTaken,
                  "the name belonged to a revoked node and needs a token that is bound to it");
  }
  const MemberEntry* entry = members_.find(id);
  const bool is_replacement = !(*terms)->predecessors.empty() && !previous_chain;
  if (entry && (is_replacement || entry->is_ephemeral != (*terms)->is_ephemeral)) {
    return reject(session, FrameType::kJoin, RejectCode::kNotAllowed,
                  "this token requires a new identity");
  }
  if (!entry && !members_.has_capacity(wall(now))) {
    return fail_join(now, session, "the hub's registry is full; use a token from another hub");
  }
  CertificateRequest request = make_request(now, *join, id, **terms);
  if (is_replacement) {
    // The revocation may close any session that has an Id.
    if (session.id) return reject_join(RejectCode::kMalformed);
    if (auto done = replace_predecessor(now, **terms, request); !done)
      return fail_join(now, session, done.error().text);
  }
  const auto chain = issuer_->issue(request, trust_, wall(now));
  if (!chain && chain.error() == IssueError::kNameTaken) {
    return reject_join(RejectCode::kNameTaken);
  }
  if (!chain) return fail_join(now, session, describe_failure(chain.error(), config_.overlay_v4));
  const auto record = trust_.admit(*chain, wall(now));
  if (!record) {
    const Rejection& reason = record.error();
    const bool is_client_error = reason.conflict || reason.code == RejectCode::kRevoked;
    if (!is_client_error) return fail_join(now, session, describe_failure(reason));
    return reject(session, FrameType::kJoin, reason.code, reason.text);
  }
  commit_join(now, session, *join, *record);
}

void HubServer::commit_join(Instant now, const Session& session, const wire::Join& join,
                            const PeerRecord& record) {
  const Id& id = record.id;
  PendingJoin pending{session.handle, record, !tokens_.redeemed(join.secret, join.identity),
                      !members_.find(id)};
  if (record.is_ephemeral && pending.is_redemption)
    tokens_.count_use(record.token, wire::hub_tag(self_.id));
  // Supersede any pending JOIN from the same node.
  std::erase_if(pending_joins_, [&](const auto& earlier) {
    if (earlier.second.record.id != id) return false;
    const bool is_same_token = earlier.second.record.token == pending.record.token;
    pending.is_redemption |= is_same_token && earlier.second.is_redemption;
    pending.is_new |= earlier.second.is_new;
    return true;
  });
  tokens_.redeem(join.secret, join.identity, to_vector(record.chain));
  // Persist the redemption before responding.
  (void)members_.update(record, wall(now));
  if (record.is_ephemeral && !record.name.ends_with(id_suffix(id)))
    name_reservations::reserve(members_, record, wall(now));
  mutable_directory_.set_key_owner(join.session, id);  // proved by the handshake
  store_registry();
  pending_joins_.emplace(out_.store("tokens", tokens_.write()), std::move(pending));
}

void HubServer::handle_stored(std::uint64_t ticket) {
  const auto it = pending_joins_.find(ticket);
  if (it == pending_joins_.end()) return;
  const PendingJoin pending = std::move(it->second);
  pending_joins_.erase(it);
  out_.notice(Notice::Level::kInfo, "",
              "enrolled " + pending.record.name + " " + pending.record.id.text() + " with token " +
                  to_hex(bytes_of(pending.record.token)));
  replicator_.handle_enrolled(pending.record);
  if (Session* session = find(pending.peer)) send_joined(*session, pending.record.chain);
}

// Rolls back the enrollment, releasing the token and the name.
void HubServer::handle_store_failed(std::uint64_t ticket) {
  const auto it = pending_joins_.find(ticket);
  if (it == pending_joins_.end()) return;
  const PendingJoin pending = std::move(it->second);
  pending_joins_.erase(it);
  const PeerRecord& record = pending.record;
  if (pending.is_redemption) {
    tokens_.undo_redemption(record.token, record.identity_key);
    tokens_.uncount_use(record.token, wire::hub_tag(self_.id));
  }
  if (pending.is_new && members_.remove(record.id)) trust_.pins().release(record.id);
  store_registry();  // overwrite partial or retried writes
  out_.store("tokens", tokens_.write());
  if (Session* session = find(pending.peer)) {
    reject(*session, FrameType::kJoin, RejectCode::kInternal,
           "the hub cannot write its state to disk");
  }
}

// Handles a retransmitted JOIN, whose response was lost or is waiting for the store.
bool HubServer::handle_repeated_join(Instant now, Session& session, ConstBytes previous_chain,
                                     std::string_view name) {
  const auto chain = wire::parse_chain(previous_chain);
  if (!chain || chain->leaf.session != session.key || chain->leaf.name != name) return false;
  // The earlier certificate may have expired, or been issued with a fast clock.
  if (!trust_.verify(previous_chain, wall(now))) return false;
  const auto waiting = std::ranges::find_if(pending_joins_, [&](const auto& entry) {
    return entry.second.record.chain == previous_chain;
  });
  if (waiting == pending_joins_.end()) {
    send_joined(session, previous_chain);
  } else {
    waiting->second.peer = session.handle;
  }
  return true;
}

void HubServer::send_joined(Session& session, ConstBytes chain) {
  wire::Joined joined;
  joined.chain = chain;
  joined.overlay_v4 = config_.overlay_v4;
  joined.network_name = config_.network_name;
  joined.hubs = hub_list();
  wire::limit_hubs(joined);
  // Use minimum-size fragments, since the path MTU is unknown and JOIN is retried only a few times.
  // Both frames reassemble into one packet, so they arrive atomically.
  std::array<std::byte, kFrameBytesMax> frames;
  std::size_t size = 0;
  if (grants_network_key(chain)) {
    size = wire::write_frame(wire::NetworkKeyGrant{own_.network_key->clone()}, frames);
  }
  size += wire::write_frame(joined, Bytes(frames).subspan(size));
  sessions_.push_fragments(session, ConstBytes(frames).first(size), kSafePlaintextBytes);
  crypto::wipe(frames);
  wake(session);
}

bool HubServer::has_deregistration_quota(Instant now, const Id& id) const {
  const std::uint64_t wall_now = wire::unix_seconds(wall(now));
  const auto retention = static_cast<std::uint64_t>(wire::revocation_retention(id).count());
  const auto counts =
      members_.count_deregistrations(id, own_tag(), wall_now - std::min(retention, wall_now));
  return counts.total + counts.same_origin < kDeregistrationsMax;
}

// Revokes the identity at its owner's request, releasing its name and address. An ephemeral node
// only gives up its reservation, and is forgotten as usual.
void HubServer::handle_deregister(Instant now, Session& session) {
  if (const MemberEntry* entry = members_.find(*session.id); entry && entry->is_ephemeral) {
    if (name_reservations::release(members_, entry->name)) observer_->registry_changed(now);
    return;
  }
  if (!admission_->consume_signature_budget(now, session)) return;  // the node will retry
  const Id id = *session.id;
  const bool can_revoke = issuer_ && !own_.uses_shared_secret() && !id.is_hub();
  const Id signer = can_revoke && !issuer_->has_network_key() ? self_.id : Id();
  if (!can_revoke || !trust_.revoked().has_quota(signer, kManualRevocationReserve) ||
      !has_deregistration_quota(now, id)) {
    return reject(session, FrameType::kGoodbye, RejectCode::kNotAllowed,
                  "the hub cannot release the name");
  }
  out_.notice(Notice::Level::kInfo, "", id.text() + " deregistered; name and address released");
  members_.revoke(id, wire::hub_tag(id), wall(now));  // revoked by itself
  for (const auto& batch : issuer_->revoke({id}, wall(now)))
    revocations_->apply_revocations(now, batch);
}

}  // namespace ginnel::node

// Digest exchange and token replication. Certificates and conflicts are in member_replication.cc.
#include "node/hub_server/hub_replicator.h"

#include <algorithm>
#include <utility>

#include "base/reader.h"
#include "base/timers.h"
#include "base/writer.h"
#include "proto/wire/fields.h"
#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::ControlType;
using wire::RecordDigests;
using wire::RecordItem;

// Retry interval while digests differ.
constexpr Nanoseconds kCompareInterval = 2s;
// After this many identical transfers to a hub, stop retrying until something changes.
constexpr int kRepeatsMax = 5;
constexpr Nanoseconds kDigestCacheTtl = 60s;  // certificates expire over time
// Batches writes during mass enrollment.
constexpr Nanoseconds kMembersStoreDelay = 10s;
// Maximum unacknowledged bytes per hub. The control stream also carries the peer table.
constexpr std::size_t kReplicationBacklogBytes = std::size_t{256} << 10;

TokenTerms terms_of(const wire::TokenRecord& record) {
  TokenTerms out{record.role, record.expiry_seconds, record.uses, record.tags, record.name};
  out.is_ephemeral = record.permissions == wire::TokenRecord::kEphemeral;
  return out;
}

}  // namespace

void HubReplicator::load_members(ConstBytes stored) {
  if (!is_enabled()) return;
  for (Reader r(stored); r.ok() && r.remaining() > 0;) load_member(wire::read_blob16(r));
}

void HubReplicator::start(Instant now, const PersistentState& stored) {
  if (!is_enabled()) return;
  shared_.read(stored.invitations, wall(now));
  // A node enrolled just before shutdown may be missing from `members`.
  for (const ByteVector& chain : tokens_.chains()) load_member(chain);
  update_member(self_);
  sign_pending_tokens(now);
}

void HubReplicator::sign_pending_tokens(Instant now) {
  if (!is_enabled()) return;
  bool has_signed = false;
  for (const TokenSummary& entry : tokens_.list()) {
    if (entry.canceled || shared_.contains(entry.secret_hash)) continue;
    if (sign_token(now, entry.secret_hash, *entry.terms)) has_signed = true;
  }
  if (!has_signed) return;
  store_tokens();
  mark_dirty();
}

void HubReplicator::mark_dirty() {
  digests_.reset();
  dirty_ = true;
}

// --- Anti-entropy

bool HubReplicator::is_replicated(const Id& id, const Member& member,
                                  std::uint64_t now_seconds) const {
  if (id == self_.id) return true;
  const bool is_revoked =
      trust_.revoked().contains(id) || trust_.revoked().contains_hub(member.origin);
  return !is_revoked && !registry_.is_revoked(id) && member.until_seconds > now_seconds;
}

bool HubReplicator::is_online(const Id& id) const {
  const Peer* peer = directory_.find(id);
  return registered_->is_registered(id) || (peer && peer->is_online());
}

const RecordDigests& HubReplicator::digests(Instant now) {
  if (digests_ && now - digests_at_ < kDigestCacheTtl) return *digests_;
  shared_.remove_expired(wall(now));
  RecordDigests out;
  out.revocations = trust_.revoked().digest();
  out.tokens = tokens_digest(now);
  std::map<std::size_t, crypto::Blake2s> buckets;
  for (const auto& [id, member] : members_) {
    if (!is_replicated(id, member, wire::unix_seconds(wall(now)))) continue;
    std::array<std::byte, wire::kIdBytes + 3 * 8> buffer{};
    Writer w(buffer);
    wire::write_id(w, id);
    const MemberEntry* entry = id.is_hub() ? nullptr : registry_.find(id);
    w.u64le(member.key_binding).u64le(member.serial).u64le(entry ? entry->since_seconds : 0);
    buckets[bucket_of(id)].update(buffer);
  }
  for (auto& [bucket, hash] : buckets) {
    out.members[bucket] = std::max<std::uint64_t>(Reader(hash.finish()).u64le(), 1);
  }
  digests_ = out;
  digests_at_ = now;
  return *digests_;
}

void HubReplicator::handle_session_up(Instant now, const Session& hub) {
  if (!is_enabled() || !hub.id->is_hub()) return;
  RemoteHub& state = hubs_[*hub.id];
  state.last_sent.reset();  // the hub may have restarted
  state.repeats = 0;
  compare(now, *hub.id, state);
}

void HubReplicator::compare(Instant now, const Id& hub, RemoteHub& state) {
  state.next.reset();
  Session* session = find(hub);
  const RecordDigests& local = digests(now);
  const bool already_sent = state.last_sent == local;
  if (!session || !session->is_ready() || (already_sent && state.remote == local)) return;
  if (already_sent && ++state.repeats > kRepeatsMax) return;
  if (sessions_.send_control(*session, ControlType::kRecordDigests, wire::to_bytes(local))) {
    state.last_sent = local;
  }
  state.next = now + kCompareInterval;
}

std::vector<Id> HubReplicator::handle_digests(Instant now, Session& hub, ConstBytes body) {
  const auto remote = wire::parse_record_digests(body);
  if (!remote || !is_enabled()) return {};
  RemoteHub& state = hubs_[*hub.id];
  if (state.remote != *remote) state.repeats = 0;
  state.remote = *remote;
  const RecordDigests& local = digests(now);
  if (*remote == local) return token_conflict_losers(*remote, local);
  state.next = earlier(state.next, now + kCompareInterval);
  // Sync revocations first, so that a released name is not mistaken for a conflict.
  revocations_->sync_revocations(now, hub, remote->revocations);
  if (!digest_limiter_.try_consume(now, *hub.id)) return {};
  wire::RecordsWriter writer(local.revocations);
  if (remote->tokens != local.tokens) {
    shared_.append_to(writer);
    for (const auto& uses : tokens_.use_counts(wall(now)))
      writer.add(RecordItem::Kind::kUseCount, wire::to_bytes(uses));
  }
  for (const auto& [id, member] : members_) {
    const std::size_t bucket = bucket_of(id);
    if (remote->members[bucket] == local.members[bucket]) continue;
    if (!is_replicated(id, member, wire::unix_seconds(wall(now)))) continue;
    // Otherwise hubs would keep restoring the nodes that the others have just forgotten.
    if (member.is_ephemeral && !is_online(id)) continue;
    writer.add(RecordItem::Kind::kMember, item_of(id, member));
  }
  send(hub, writer);
  return token_conflict_losers(*remote, local);
}

// Whatever does not fit is sent after the next digest exchange.
void HubReplicator::send(Session& hub, wire::RecordsWriter& writer) {
  for (const ByteVector& message : writer.take()) {
    if (SessionTable::control_outstanding(hub) >= kReplicationBacklogBytes) return;
    if (!sessions_.send_control(hub, ControlType::kRecords, message)) return;
  }
}

void HubReplicator::broadcast(wire::RecordsWriter& writer) {
  const std::vector<ByteVector> messages = writer.take();
  for (const auto& [id, state] : hubs_) {
    Session* hub = find(id);
    if (!hub || !hub->is_ready()) continue;
    for (const ByteVector& message : messages) {
      sessions_.send_control(*hub, ControlType::kRecords, message);
    }
  }
}

std::vector<Id> HubReplicator::handle_records(Instant now, Session& hub, ConstBytes body) {
  if (!is_enabled() || !records_limiter_.try_consume(now, *hub.id)) return {};
  const auto records = wire::parse_records(body);
  if (!records) return {};
  merge_tokens(now, *records);
  merge_use_counts(*records);
  std::vector<Id> out;
  const bool can_resolve = records->revocations == trust_.revoked().digest();
  for (const RecordItem& item : records->items) {
    if (item.kind != RecordItem::Kind::kMember) continue;
    const auto member = wire::parse_member_record(item.body);
    if (!member) continue;
    if (const auto loser = merge_member(now, *member, can_resolve)) out.push_back(*loser);
  }
  return out;
}

void HubReplicator::handle_timeout(Instant now) {
  if (members_due_ && *members_due_ <= now) store_members();
  const bool dirty = std::exchange(dirty_, false);
  if (dirty && !members_due_) members_due_ = now + kMembersStoreDelay;
  for (auto& [id, state] : hubs_) {
    if (dirty) state.repeats = 0;
    if (dirty) state.next = earlier(state.next, now + kCompareInterval);
    if (state.next && *state.next <= now) compare(now, id, state);
  }
}

std::optional<Instant> HubReplicator::next_timeout() const {
  if (dirty_) return Instant{};
  std::optional<Instant> out = members_due_;
  for (const auto& [id, state] : hubs_) out = earlier(out, state.next);
  return out;
}

// --- Tokens

void HubReplicator::add_token(Instant now, const crypto::Digest& secret_hash,
                              const TokenTerms& terms) {
  if (!sign_token(now, secret_hash, terms)) return;
  store_tokens();
  broadcast_token(secret_hash);
}

bool HubReplicator::sign_token(Instant now, const crypto::Digest& secret_hash,
                               const TokenTerms& terms) {
  const auto chain = wire::parse_chain(self_.chain);
  const bool may_sign = terms.role == Role::kPeer || own_.network_key;
  if (!is_enabled() || !chain || !may_sign) return false;
  wire::TokenRecord record;
  record.secret_hash = secret_hash;
  record.role = terms.role;
  if (terms.grants_network_key) record.permissions = wire::TokenRecord::kGrantsNetworkKey;
  if (!terms.predecessors.empty()) record.permissions = wire::TokenRecord::kReplacesNode;
  if (terms.is_ephemeral) record.permissions = wire::TokenRecord::kEphemeral;
  record.created_seconds = wire::unix_seconds(wall(now));
  record.expiry_seconds = terms.expiry_seconds;
  record.uses = terms.uses;
  record.name = terms.name;
  record.tags = terms.tags;
  if (terms.role == Role::kHub) {
    wire::sign_token_record(record, chain->leaf, *own_.network_key);
  } else {
    wire::sign_token_record(record, chain->leaf, own_.identity, own_.network);
  }
  return shared_.add(record, chain->leaf, wall(now));
}

void HubReplicator::broadcast_token(const crypto::Digest& secret_hash) {
  wire::RecordsWriter writer(trust_.revoked().digest());
  shared_.append_to(secret_hash, writer);
  broadcast(writer);
  mark_dirty();
}

void HubReplicator::cancel_token(Instant now, const crypto::Digest& secret_hash) {
  const auto chain = wire::parse_chain(self_.chain);
  if (!is_enabled() || !chain) return;
  wire::TokenCancellation cancellation{secret_hash, wire::unix_seconds(wall(now)), {}};
  wire::sign_cancellation(cancellation, own_.identity, own_.network);
  if (!shared_.cancel(cancellation, chain->leaf)) return;
  store_tokens();
  broadcast_token(secret_hash);
}

void HubReplicator::merge_tokens(Instant now, const wire::Records& records) {
  const auto is_revoked = [&](const Id& hub) { return trust_.revoked().contains(hub); };
  shared_.remove_expired(wall(now));
  const SharedTokens::MergeResult added = shared_.merge(records, is_revoked, wall(now));
  if (added.empty()) return;
  for (const auto& record : added.tokens) {
    // Only the issuing hub may redeem a token with permissions. Otherwise, partitioned hubs could
    // hand out the network key or replace a node twice.
    if ((record.permissions & ~wire::TokenRecord::kEphemeral) != 0) continue;
    (void)tokens_.add(record.secret_hash, terms_of(record), wall(now));
  }
  for (const auto& secret_hash : added.canceled) {
    (void)tokens_.cancel(wire::token_tag(secret_hash));
  }
  store_tokens();
  mark_dirty();
}

TokensDigest HubReplicator::tokens_digest(Instant now) const {
  const TokensDigest records = shared_.digest();
  const auto counts = tokens_.use_counts(wall(now));
  if (counts.empty()) return records;
  crypto::Blake2s hash;
  hash.update(bytes_of(records));
  for (const wire::TokenUseCount& uses : counts) hash.update(wire::to_bytes(uses));
  return Reader(hash.finish()).array<16>();
}

void HubReplicator::merge_use_counts(const wire::Records& records) {
  bool changed = false;
  for (const RecordItem& item : records.items) {
    if (item.kind != RecordItem::Kind::kUseCount) continue;
    const auto uses = wire::parse_token_use_count(item.body);
    if (uses && tokens_.merge_use_count(*uses)) changed = true;
  }
  if (!changed) return;
  out_.store("tokens", tokens_.write());
  mark_dirty();
}

void HubReplicator::handle_hub_revoked(const Id& hub) {
  for (const auto& secret_hash : shared_.remove_issued_by(hub)) {
    (void)tokens_.cancel(wire::token_tag(secret_hash));
  }
  hubs_.erase(hub);
  for (const auto& [id, member] : members_) {
    if (member.origin != wire::hub_tag(hub)) continue;
    const auto chain = wire::parse_chain(member.chain);
    if (!chain || !chain->leaf.enrollment) continue;
    tokens_.undo_redemption(chain->leaf.enrollment->token, chain->leaf.identity);
  }
  if (is_enabled()) store_tokens();
}

void HubReplicator::store_tokens() {
  out_.store("invitations", shared_.write());
  out_.store("tokens", tokens_.write());
}

}  // namespace ginnel::node

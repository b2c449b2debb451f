// Certificate replication and enrollment conflict resolution.
#include <algorithm>
#include <tuple>

#include "base/reader.h"
#include "base/writer.h"
#include "node/hub_server/hub_replicator.h"
#include "proto/wire/fields.h"
#include "proto/wire/identity.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::RecordDigests;
using wire::RecordItem;

// Resolve a conflict only when it is seen again, since a certificate that clears it (e.g. a rename)
// may be in flight.
constexpr Nanoseconds kConflictGracePeriod = 1s;
constexpr Nanoseconds kConflictRetention = 60s;
constexpr std::size_t kConflictsMax = 1024;  // further conflicts wait
// Members beyond this are relearned from other hubs.
constexpr std::size_t kStoredBytesMax = std::size_t{15} << 20;

}  // namespace

void HubReplicator::update_member(const PeerRecord& record) {
  if (!is_enabled()) return;
  const Member member{record.chain,    record.key_binding.sequence,
                      record.serial,   wire::unix_seconds(record.not_after),
                      record.origin(), record.is_ephemeral};
  const auto [known, is_new] = members_.try_emplace(record.id, member);
  if (!is_new && version_of(member) <= version_of(known->second)) return;
  known->second = member;
  mark_dirty();
}

void HubReplicator::handle_enrolled(const PeerRecord& record) {
  if (!is_enabled()) return;
  update_member(record);
  wire::RecordsWriter writer(trust_.revoked().digest());
  writer.add(RecordItem::Kind::kMember, item_of(record.id, members_.at(record.id)));
  for (const auto& uses : tokens_.use_counts(clock_.wall)) {
    if (uses.token == record.token) writer.add(RecordItem::Kind::kUseCount, wire::to_bytes(uses));
  }
  broadcast(writer);
}

void HubReplicator::forget_member(const Id& id) {
  if (members_.erase(id) > 0) mark_dirty();
}

ByteVector HubReplicator::item_of(const Id& id, const Member& member) const {
  const MemberEntry* entry = registry_.find(id);
  return wire::encode_member_record(entry ? entry->since_seconds : member.serial, member.chain);
}

std::optional<Id> HubReplicator::merge_member(Instant now, const wire::MemberRecord& record,
                                              bool can_resolve) {
  const auto chain = wire::parse_chain(record.chain);
  if (!chain) return std::nullopt;
  const wire::Certificate& leaf = chain->leaf;
  const Id id = wire::derive_id(own_.network, leaf.role, leaf.identity);
  if (id == self_.id) return std::nullopt;
  const auto known = members_.find(id);
  const bool is_update =
      known == members_.end() ||
      std::pair(leaf.key_binding.sequence, leaf.serial) > version_of(known->second);
  if (is_update) {
    const auto admitted = admission_->admit(now, record.chain);
    if (!admitted && admitted.error().conflict) {
      const auto loser =
          resolve_conflict(now, *admitted.error().conflict, record.enrolled_seconds, can_resolve);
      if (loser == id)
        registry_.add_conflict_loser(id, leaf.name, leaf.ipv4, record.enrolled_seconds);
      return loser;
    }
  }
  if (!id.is_hub() && registry_.merge_enrollment_time(id, record.enrolled_seconds)) {
    observer_->registry_changed(now);
    mark_dirty();
  }
  return std::nullopt;
}

// Deterministic, so both hubs pick the same loser.
std::optional<Id> HubReplicator::resolve_conflict(Instant now, const PinConflict& conflict,
                                                  std::uint64_t since, bool can_resolve) {
  std::erase_if(conflicts_,
                [&](const auto& entry) { return now - entry.second > kConflictRetention; });
  if (conflicts_.size() >= kConflictsMax) return std::nullopt;
  const auto [seen, is_new] = conflicts_.try_emplace({conflict.holder, conflict.claimant}, now);
  const MemberEntry* holder = registry_.find(conflict.holder);
  if (!holder || !can_resolve || now - seen->second < kConflictGracePeriod) return std::nullopt;
  // The holder no longer has the address, or is this hub reserving it for a WireGuard client.
  if (conflict.is_address && !(holder->ipv4 && holder->ipv4->text() == conflict.value)) {
    return std::nullopt;
  }
  conflicts_.erase(seen);
  const auto rank = [](const Id& id, std::uint64_t seconds) {
    return std::tuple(!id.is_hub(), seconds, id);
  };
  const bool holder_wins =
      rank(conflict.holder, holder->since_seconds) < rank(conflict.claimant, since);
  const Id& loser = holder_wins ? conflict.claimant : conflict.holder;
  return loser.is_hub() ? std::nullopt : std::optional(loser);
}

// Returns the nodes that exceeded a token's use count by redeeming it at different hubs.
std::vector<Id> HubReplicator::token_conflict_losers(const RecordDigests& remote,
                                                     const RecordDigests& local) const {
  std::vector<Id> out;
  if (remote.revocations != local.revocations) return out;
  for (const TokenStore::Overused& token : tokens_.overused(own_.network)) {
    const auto is_in_sync = [&](const Id& id) {
      return remote.members[bucket_of(id)] == local.members[bucket_of(id)];
    };
    if (!std::ranges::all_of(token.redeemers, is_in_sync)) continue;
    std::ranges::copy_if(excess_redeemers(token), std::back_inserter(out), [&](const Id& id) {
      return !id.is_hub() && !registry_.is_revoked(id) && !registry_.is_confirmed(id);
    });
  }
  return out;
}

std::vector<Id> HubReplicator::excess_redeemers(TokenStore::Overused token) const {
  std::vector<Id>& ids = token.redeemers;
  std::ranges::sort(ids, {}, [&](const Id& id) {
    const MemberEntry* entry = registry_.find(id);
    return std::pair(entry ? entry->since_seconds : 0, id);
  });
  ids.erase(ids.begin(), ids.begin() + std::min<std::ptrdiff_t>(token.uses, std::ssize(ids)));
  return std::move(ids);
}

bool HubReplicator::lost_token_conflict(const Id& id) const {
  return std::ranges::any_of(tokens_.overused(own_.network), [&](const auto& token) {
    return std::ranges::count(excess_redeemers(token), id) > 0;
  });
}

// Format: one blob16 per chain.
void HubReplicator::store_members() {
  members_due_.reset();
  std::erase_if(members_, [&](const auto& entry) { return registry_.is_revoked(entry.first); });
  ByteVector out;
  for (const auto& [id, member] : members_) {
    if (member.is_ephemeral) continue;  // relearned if still online
    if (out.size() + member.chain.size() > kStoredBytesMax) break;
    std::array<std::byte, 2> size{};
    Writer(size).u16le(static_cast<std::uint16_t>(member.chain.size()));
    out.insert(out.end(), size.begin(), size.end());
    out.insert(out.end(), member.chain.begin(), member.chain.end());
  }
  out_.store("members", std::move(out));
}

// Signatures were verified before storing.
void HubReplicator::load_member(ConstBytes bytes) {
  const auto chain = wire::parse_chain(bytes);
  if (!chain) return;
  const wire::Certificate& leaf = chain->leaf;
  Member member{.chain = SharedBytes(bytes),
                .key_binding = leaf.key_binding.sequence,
                .serial = leaf.serial,
                .until_seconds = leaf.not_before_seconds + leaf.lifetime_seconds,
                .origin = leaf.enrollment ? leaf.enrollment->hub : wire::HubTag{},
                .is_ephemeral = leaf.is_ephemeral};
  if (chain->issuer) {
    const auto issuer = wire::derive_id(own_.network, Role::kHub, chain->issuer->identity);
    member.origin = wire::hub_tag(issuer);
  }
  members_.emplace(wire::derive_id(own_.network, leaf.role, leaf.identity), std::move(member));
}

}  // namespace ginnel::node

#include "proto/swim/metadata/store.h"

#include <utility>

#include "crypto/siphash.h"
#include "proto/swim/metadata/limits.h"
#include "proto/swim/metadata/wire.h"

namespace ginnel::swim::metadata {
namespace {

std::size_t entry_bytes(std::string_view key, std::string_view writer, ConstBytes value) {
  return key.size() + writer.size() + value.size();
}

// The hash includes the value. Otherwise conflicting values with the same version would never
// converge.
std::uint64_t entry_hash(const Entry& entry) {
  ByteVector head;
  const auto put = [&](std::uint64_t n) {
    for (int i = 0; i < 8; ++i) head.push_back(static_cast<std::byte>(n >> (8 * i)));
  };
  put(key_hash(entry.key));
  put(entry.version.time);
  put(key_hash(entry.version.writer));
  put(entry.deleted ? 1 : 0);
  put(crypto::siphash(crypto::SipKey{}, entry.value));
  return crypto::siphash(crypto::SipKey{}, head);
}

std::size_t entry_bytes(const Entry& entry) {
  return entry_bytes(entry.key, entry.version.writer, entry.value);
}

bool is_member_key(std::string_view wire_key) {
  return wire_key[0] == static_cast<char>(Keyspace::kMember);
}

// A tombstone is charged to the quota of the entry that it replaces.
std::string quota_owner_for(const Change& change, const Entry* entry) {
  if (change.deleted && entry != nullptr) return entry->quota_owner;
  if (change.deleted && !is_member_key(change.key)) return "";
  return change.verified ? std::string(change.writer) : "";
}

bool violates_ownership(const Change& change) {
  return is_member_key(change.key) &&
         change.key.substr(1, change.key.find('\0', 1) - 1) != change.writer;
}

}  // namespace

bool has_ttl(std::string_view wire_key, bool deleted) { return deleted || is_member_key(wire_key); }

const Entry* Store::find(std::uint64_t hash) const {
  const auto it = entries_.find(hash);
  return it == entries_.end() ? nullptr : &it->second;
}

const Entry* Store::find(std::string_view wire_key) const {
  const Entry* entry = find(key_hash(wire_key));
  return entry != nullptr && entry->key == wire_key ? entry : nullptr;
}

const Entry* Store::find_archived(std::string_view wire_key) const {
  const auto it = archive_.find(key_hash(wire_key));
  return it != archive_.end() && it->second.key == wire_key ? &it->second : nullptr;
}

// Last writer wins. Equal versions with different content indicate a faulty writer; break the tie
// deterministically, preferring a deletion and then the greater value.
bool Store::wins(const Change& change, const Entry& entry) const {
  if (change.time != entry.version.time) return change.time > entry.version.time;
  if (change.writer != entry.version.writer) return change.writer > entry.version.writer;
  if (change.deleted != entry.deleted) return change.deleted;
  return std::ranges::lexicographical_compare(entry.value, change.value);
}

MergeResult Store::validate(Instant now, const Change& change) const {
  if (clock_.is_ahead(now, change.time)) return MergeResult::kFromFuture;
  if (violates_ownership(change)) return MergeResult::kNotOwner;
  const Entry* entry = find(key_hash(change.key));
  const bool deletes_value = change.deleted && entry != nullptr && !entry->deleted;
  if (has_ttl(change.key, change.deleted) && !deletes_value &&
      clock_.is_older(now, change.time, kEntryTtl))
    return MergeResult::kExpired;
  const Entry* archived = find_archived(change.key);
  if (archived != nullptr && Version{change.time, std::string(change.writer)} < archived->version)
    return MergeResult::kArchived;
  if (entry != nullptr && entry->key != change.key) return MergeResult::kFull;
  return entry != nullptr && !wins(change, *entry) ? MergeResult::kStale : MergeResult::kApplied;
}

Store::Pool& Store::pool_of(std::string_view wire_key) {
  return is_member_key(wire_key) ? member_pool_ : shared_pool_;
}

bool Store::has_quota(const Pool& pool, std::string_view quota_owner, std::size_t entries,
                      std::size_t bytes) const {
  if (!enforce_quotas_) return true;
  const std::size_t divisor =
      pool.store_divisor * (quota_owner.empty() ? kUnverifiedQuotaDivisor : pool.writer_divisor);
  return pool.entries.usage(quota_owner) + entries <= kEntriesMax / divisor &&
         pool.bytes.usage(quota_owner) + bytes <= kBytesMax / divisor;
}

// Shrinking an entry is always allowed.
bool Store::has_capacity(const Change& change, const Entry* entry) const {
  const std::string quota_owner = quota_owner_for(change, entry);
  const std::size_t before = entry == nullptr ? 0 : entry_bytes(*entry);
  const std::size_t after = entry_bytes(change.key, change.writer, change.value);
  const auto fits = [&](std::size_t used_entries, std::size_t used_bytes, std::size_t divisor) {
    return (entry != nullptr || used_entries < kEntriesMax / divisor) &&
           (after <= before || used_bytes - before + after <= kBytesMax / divisor);
  };
  if (!fits(size(), bytes(), 1)) return false;
  if (change.is_exempt) return true;
  const Pool& pool = is_member_key(change.key) ? member_pool_ : shared_pool_;
  if (enforce_quotas_ &&
      !fits(pool.entries.total_usage(), pool.bytes.total_usage(), pool.store_divisor))
    return false;
  if (entry == nullptr || entry->quota_owner != quota_owner)
    return has_quota(pool, quota_owner, 1, after);
  return after <= before || has_quota(pool, quota_owner, 0, after - before);
}

bool Store::is_blocked_by_tombstones(const Change& change) const {
  const bool is_member = is_member_key(change.key);
  const Entry* existing = find(change.key);
  const std::string owner = quota_owner_for(change, existing);
  const bool is_over_quota = (existing == nullptr || existing->quota_owner != owner) &&
                             !has_quota(is_member ? member_pool_ : shared_pool_, owner, 1, 0);
  if (!is_over_quota && (existing != nullptr || size() < kEntriesMax)) return false;
  return std::ranges::any_of(entries_, [&](const auto& item) {
    const Entry& entry = item.second;
    const bool shares_quota = entry.quota_owner == owner && is_member_key(entry.key) == is_member;
    return entry.deleted && (shares_quota || !is_over_quota);
  });
}

MergeResult Store::apply(Instant now, const Change& change) {
  if (const MergeResult merge = validate(now, change); merge != MergeResult::kApplied) return merge;
  const std::uint64_t hash = key_hash(change.key);
  if (!has_capacity(change, find(hash))) return MergeResult::kFull;
  clock_.witness(change.time);
  replace(hash, change, quota_owner_for(change, find(hash)));
  return MergeResult::kApplied;
}

void Store::charge_quota(const Entry& entry) {
  pool_of(entry.key).entries.add(entry.quota_owner);
  pool_of(entry.key).bytes.add(entry.quota_owner, entry_bytes(entry));
}

void Store::refund_quota(const Entry& entry) {
  pool_of(entry.key).entries.remove(entry.quota_owner);
  pool_of(entry.key).bytes.remove(entry.quota_owner, entry_bytes(entry));
}

void Store::release_quotas(const std::function<bool(std::string_view)>& is_member) {
  std::set<std::string> former_members;
  for (const auto& [quota_owner, entries] : member_pool_.entries.owners()) {
    if (!quota_owner.empty() && !is_member(quota_owner)) former_members.insert(quota_owner);
  }
  if (former_members.empty()) return;
  std::vector<std::uint64_t> evicted;
  for (auto& [hash, entry] : entries_) {
    if (!is_member_key(entry.key) || !former_members.contains(entry.quota_owner)) continue;
    if (!has_quota(member_pool_, "", 1, entry_bytes(entry))) {
      evicted.push_back(hash);
      continue;
    }
    refund_quota(entry);
    entry.quota_owner.clear();
    charge_quota(entry);
  }
  for (const std::uint64_t hash : evicted) remove(hash);
}

void Store::replace(std::uint64_t hash, const Change& change, std::string quota_owner) {
  remove(hash);
  unarchive(hash);
  if (!change.transient) mark_unsaved(hash);
  Entry& entry = entries_[hash];
  entry.key = change.key;
  entry.version = {change.time, std::string(change.writer)};
  entry.deleted = change.deleted;
  entry.transient = change.transient;
  if (!change.deleted) entry.value = to_vector(change.value);
  entry.hash = entry_hash(entry);
  entry.signature = to_vector(change.signature);
  entry.quota_owner = std::move(quota_owner);
  charge_quota(entry);
  toggle_digest(hash, entry);
  if (has_ttl(entry.key, entry.deleted)) expiring_.emplace(entry.version.time, hash);
}

void Store::remove(std::uint64_t hash) {
  const auto it = entries_.find(hash);
  if (it == entries_.end()) return;
  refund_quota(it->second);
  toggle_digest(hash, it->second);
  expiring_.erase({it->second.version.time, hash});
  if (!it->second.transient) mark_unsaved(hash);
  entries_.erase(it);
}

void Store::toggle_digest(std::uint64_t hash, const Entry& entry) {
  branches_[branch_of(hash)] ^= entry.hash;
  root_ ^= entry.hash;
}

void Store::expire(Instant now) {
  while (!expiring_.empty() && clock_.is_older(now, expiring_.begin()->first, kEntryTtl)) {
    const std::uint64_t hash = expiring_.begin()->second;
    Entry entry = entries_.at(hash);
    const bool is_in_journal = journal_ && journal_->contains(hash);
    remove(hash);
    if (!is_member_key(entry.key)) archive(hash, std::move(entry));
    if (is_in_journal) add_to_journal(hash);
  }
}

void Store::archive(std::uint64_t hash, Entry tombstone) {
  archive_order_.emplace(tombstone.version.time, hash);
  archive_.emplace(hash, std::move(tombstone));
  if (archive_.size() > kArchivedTombstonesMax) unarchive(archive_order_.begin()->second);
}

std::vector<const Entry*> Store::archived() const {
  std::vector<const Entry*> out;
  for (const auto& [hash, tombstone] : archive_) out.push_back(&tombstone);
  return out;
}

void Store::import_archived(const Change& tombstone) {
  const std::uint64_t hash = key_hash(tombstone.key);
  if (!tombstone.deleted || is_member_key(tombstone.key) || entries_.contains(hash)) return;
  if (archive_.contains(hash) && archive_.at(hash).version.time >= tombstone.time) return;
  replace(hash, tombstone, "");
  archive(hash, entries_.at(hash));
  remove(hash);
}

void Store::unarchive(std::uint64_t hash) {
  const auto archived = archive_.extract(hash);
  if (!archived) return;
  archive_order_.erase({archived.mapped().version.time, hash});
  mark_unsaved(hash);
}

void Store::mark_unsaved(std::uint64_t hash) {
  if (journal_ && journal_->erase(hash) == 0) return;
  if (unsaved_) unsaved_->insert(hash);
}

void Store::add_to_journal(std::uint64_t hash) {
  if (!journal_) return;
  journal_->insert(hash);
  unsaved_->insert(hash);
}

void Store::trim_journal(Instant now, Nanoseconds age) {
  if (!journal_) return;
  for (auto it = journal_->begin(); it != journal_->end();) {
    const std::uint64_t hash = *it++;
    const Entry* entry = find(hash);
    if (entry == nullptr || clock_.is_older(now, entry->version.time, age)) mark_unsaved(hash);
  }
}

void Store::restore(Instant now, const Rows& rows, Persistence persistence) {
  std::set<std::uint64_t> restored;
  for (const auto& [name, bytes] : rows) {
    const auto row = parse_row(bytes);
    if (!row) continue;
    const Change& change = row->change;
    const std::uint64_t hash = key_hash(change.key);
    replace(hash, change, std::string(row->quota_owner));
    restored.insert(hash);
    if (row->is_archived) {
      archive(hash, entries_.at(hash));
      remove(hash);
    }
    if (!clock_.is_ahead(now, change.time)) clock_.witness(change.time);
  }
  unsaved_.emplace();
  if (persistence == Persistence::kJournal) journal_ = std::move(restored);
}

Rows Store::take_unsaved() {
  Rows out;
  if (!unsaved_) return out;
  for (const std::uint64_t hash : std::exchange(*unsaved_, {})) {
    ByteVector& bytes = out[std::string(kRowPrefix) + std::to_string(hash)];
    if (journal_ && !journal_->contains(hash)) continue;
    const bool is_archived = archive_.contains(hash);
    const Entry* entry = is_archived ? &archive_.at(hash) : find(hash);
    if (entry != nullptr && !entry->transient)
      bytes = encode(Row{to_change(*entry), is_archived, entry->quota_owner});
  }
  return out;
}

void Store::remove_transient(std::string_view writer) {
  std::vector<std::uint64_t> hashes;
  for (const auto& [hash, entry] : entries_) {
    if (entry.transient && entry.version.writer == writer) hashes.push_back(hash);
  }
  for (const std::uint64_t hash : hashes) remove(hash);
}

void Store::for_each_in_branch(
    std::size_t branch, const std::function<void(std::uint64_t, const Entry&)>& visit) const {
  const std::uint64_t first = static_cast<std::uint64_t>(branch) << 56;
  for (auto it = entries_.lower_bound(first); it != entries_.end(); ++it) {
    if (branch_of(it->first) != branch) return;
    visit(it->first, it->second);
  }
}

void Store::for_each(const std::function<void(const Entry&)>& visit) const {
  for (const auto& [hash, entry] : entries_) visit(entry);
}

}  // namespace ginnel::swim::metadata

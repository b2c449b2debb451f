#include "node/hub_server/member_registry.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "base/reader.h"
#include "base/writer.h"
#include "proto/wire/chain.h"
#include "proto/wire/fields.h"
#include "proto/wire/identity.h"

namespace ginnel::node {
namespace {

constexpr std::uint8_t kRegistryVersion = 3;
constexpr std::size_t kRegistryEntryBytes =
    wire::kIdBytes + 16 + crypto::kKeyBytes + 6 * 8 + 3 * 8 + 5 + 2;

bool is_evictable(const MemberEntry& entry, Wall wall) {
  const auto retention = static_cast<std::uint64_t>(kRegistryRetention.count());
  return entry.revoked_seconds == 0 && entry.until_seconds + retention < wire::unix_seconds(wall);
}

// Like PeerRecord::is_newer_than(), but discards a far-future serial left by a fast local clock.
bool is_newer(const PeerRecord& record, const MemberEntry& entry, Wall wall) {
  const auto ahead =
      static_cast<std::uint64_t>(std::chrono::seconds(wire::kSerialAheadMax).count());
  if (entry.serial > wire::unix_seconds(wall) + ahead) return true;
  return std::pair(record.key_binding.sequence, record.serial) >
         std::pair(entry.key_binding, entry.serial);
}

}  // namespace

bool MemberRegistry::has_capacity(Wall wall) const {
  return entries_.size() < kRegistryEntriesMax ||
         std::ranges::any_of(
             entries_, [&](const auto& entry) { return is_evictable(entry.second, wall); });
}

bool MemberRegistry::ensure_capacity(Wall wall) {
  if (entries_.size() < kRegistryEntriesMax) return true;
  std::erase_if(entries_, [&](const auto& entry) { return is_evictable(entry.second, wall); });
  return entries_.size() < kRegistryEntriesMax;
}

bool MemberRegistry::update(const PeerRecord& record, Wall wall) {
  auto it = entries_.find(record.id);
  if (it == entries_.end()) {
    if (!ensure_capacity(wall)) return false;
    MemberEntry added;
    // A peer's serial is its certificate's issue time.
    const std::uint64_t now = wire::unix_seconds(wall);
    added.since_seconds = record.id.is_hub() ? now : std::min(now, record.serial);
    added.enrolled_by = record.origin();
    added.token = record.token;
    added.is_ephemeral = record.is_ephemeral;
    it = entries_.emplace(record.id, std::move(added)).first;
  } else if (!is_newer(record, it->second, wall)) {
    return false;
  }
  MemberEntry& entry = it->second;
  entry.name = record.name;
  entry.is_ephemeral = entry.is_ephemeral && record.is_ephemeral;
  entry.ipv4 = record.ipv4();
  entry.session = record.session_key;
  entry.key_binding = record.key_binding.sequence;
  entry.serial = record.serial;
  entry.until_seconds = wire::unix_seconds(record.not_after);
  return true;
}

void MemberRegistry::add_conflict_loser(const Id& id, const std::string& name,
                                        const std::optional<Address>& ipv4,
                                        std::uint64_t since_seconds) {
  const auto [entry, is_new] = entries_.try_emplace(id);
  if (!is_new) return;
  entry->second.name = name;
  entry->second.ipv4 = ipv4;
  entry->second.since_seconds = since_seconds;
}

bool MemberRegistry::merge_enrollment_time(const Id& id, std::uint64_t since_seconds) {
  const auto it = entries_.find(id);
  if (it == entries_.end() || it->second.since_seconds <= since_seconds) return false;
  it->second.since_seconds = since_seconds;
  return true;
}

bool MemberRegistry::remove(const Id& id) {
  const auto it = entries_.find(id);
  if (it == entries_.end() || it->second.revoked_seconds != 0) return false;
  entries_.erase(it);
  return true;
}

void MemberRegistry::revoke(const Id& id, const wire::HubTag& signer, Wall wall) {
  // This may exceed kRegistryEntriesMax, but the number of revocations per signer is bounded.
  MemberEntry& entry = entries_[id];
  if (entry.revoked_seconds == 0) {
    entry.revoked_seconds = std::max<std::uint64_t>(wire::unix_seconds(wall), 1);
    entry.revoked_by = signer;
  }
  const bool deregistered = entry.revoked_by == wire::hub_tag(id);
  if (signer == wire::HubTag{} && !deregistered) entry.revoked_by = signer;
  entry.confirmed = false;
}

void MemberRegistry::retire_name(const wire::Revocation& revocation) {
  MemberEntry& entry = entries_.at(revocation.id);
  entry.is_wg_client = revocation.is_wg_client && entry.serial == 0;
  entry.is_removed = entry.is_removed || revocation.is_removed;
  if (revocation.retired_name.empty()) return;
  // A delegated hub must not be able to rename a node by revoking it.
  if (entry.name.empty() || entry.revoked_by == wire::HubTag{})
    entry.name = revocation.retired_name;
  entry.is_name_retired = true;
}

void MemberRegistry::readmit(const Id& id) {
  const auto it = entries_.find(id);
  if (it == entries_.end()) return;
  it->second.revoked_seconds = 0;
  it->second.is_name_retired = false;
  it->second.is_removed = false;
  if (it->second.is_wg_client) entries_.erase(it);
}

bool MemberRegistry::confirm(const Id& id) {
  const auto it = entries_.find(id);
  if (it == entries_.end()) return false;
  it->second.confirmed = true;
  it->second.enrolled_by = {};
  return true;
}

bool MemberRegistry::set_last_seen(const Id& id, Wall wall) {
  const auto it = entries_.find(id);
  const std::uint64_t seconds = wire::unix_seconds(wall);
  return it != entries_.end() && std::exchange(it->second.last_seen_seconds, seconds) != seconds;
}

bool MemberRegistry::set_software_version(const Id& id, std::string_view version) {
  const auto it = entries_.find(id);
  return it != entries_.end() && std::exchange(it->second.software_version, version) != version;
}

const MemberEntry* MemberRegistry::find(const Id& id) const {
  const auto it = entries_.find(id);
  return it == entries_.end() ? nullptr : &it->second;
}

bool MemberRegistry::is_revoked(const Id& id) const {
  const MemberEntry* entry = find(id);
  return entry && entry->revoked_seconds != 0;
}

bool MemberRegistry::has_newer_key(const PeerRecord& record) const {
  const MemberEntry* entry = find(record.id);
  return entry && entry->key_binding > record.key_binding.sequence &&
         entry->session != record.session_key;
}

bool MemberRegistry::is_confirmed(const Id& id) const {
  const MemberEntry* entry = find(id);
  return entry && entry->confirmed;
}

std::vector<Id> MemberRegistry::revoked_by(const wire::HubTag& hub) const {
  std::vector<Id> out;
  for (const auto& [id, entry] : entries_) {
    if (entry.revoked_seconds != 0 && entry.revoked_by == hub) out.push_back(id);
  }
  return out;
}

std::vector<Prefix> MemberRegistry::quarantined_addresses(Wall wall) const {
  std::vector<Prefix> out;
  for (const auto& [id, entry] : entries_) {
    const bool quarantined =
        entry.revoked_seconds != 0 && entry.until_seconds > wire::unix_seconds(wall);
    if (quarantined && entry.ipv4) out.push_back(Prefix::host(*entry.ipv4));
  }
  return out;
}

// Groups by token only for local enrollments, since another hub can put any token in a certificate.
MemberRegistry::DeregistrationCounts MemberRegistry::count_deregistrations(
    const Id& id, const wire::HubTag& local_tag, std::uint64_t since_seconds) const {
  DeregistrationCounts out;
  const MemberEntry* subject = find(id);
  std::set<wire::HubTag> revoked_hubs;
  for (const auto& [other, entry] : entries_) {
    if (other.is_hub() && entry.revoked_seconds != 0) revoked_hubs.insert(wire::hub_tag(other));
  }
  for (const auto& [other, entry] : entries_) {
    const bool deregistered = entry.revoked_by == wire::hub_tag(other);
    if (!deregistered || entry.revoked_seconds <= since_seconds) continue;
    if (revoked_hubs.contains(entry.enrolled_by)) continue;
    ++out.total;
    const bool same_hub = subject && entry.enrolled_by == subject->enrolled_by;
    if (same_hub && (entry.enrolled_by != local_tag || entry.token == subject->token))
      ++out.same_origin;
  }
  return out;
}

std::optional<Id> MemberRegistry::find_name(std::string_view name) const {
  if (const auto id = Id::parse(name)) return find(*id) ? id : std::nullopt;
  const auto rank = [](const MemberEntry& entry) {
    return std::tuple(entry.revoked_seconds == 0, !entry.is_removed, entry.serial);
  };
  const std::pair<const Id, MemberEntry>* best = nullptr;
  for (const auto& entry : entries_) {
    if (entry.second.name != name) continue;
    if (!best || rank(entry.second) > rank(best->second)) best = &entry;
  }
  return best ? std::optional(best->first) : std::nullopt;
}

// Format: version u8, then for each entry: Id (17 bytes), address (16, zero if none), session key
// (32); key binding number, serial, expiry, enrollment time and revocation time (u64le each);
// revoking hub, enrolling hub and token (8 bytes each); confirmed, retired and client (u8 each);
// name text8; removed and ephemeral (u8 each); last seen u64le; software version text8.
ByteVector MemberRegistry::write() const {
  std::size_t size = 1 + entries_.size() * kRegistryEntryBytes;
  for (const auto& [id, entry] : entries_)
    size += entry.name.size() + entry.software_version.size();
  ByteVector out(size);
  Writer w(out);
  w.u8(kRegistryVersion);
  for (const auto& [id, entry] : entries_) {
    wire::write_id(w, id);
    w.array(entry.ipv4.value_or(Address{}).bytes).put(entry.session.bytes());
    w.u64le(entry.key_binding)
        .u64le(entry.serial)
        .u64le(entry.until_seconds)
        .u64le(entry.since_seconds);
    w.u64le(entry.revoked_seconds)
        .array(entry.revoked_by)
        .array(entry.enrolled_by)
        .array(entry.token);
    w.u8(entry.confirmed ? 1 : 0).u8(entry.is_name_retired ? 1 : 0).u8(entry.is_wg_client ? 1 : 0);
    wire::write_text8(w, entry.name);
    w.u8(entry.is_removed ? 1 : 0).u8(entry.is_ephemeral ? 1 : 0).u64le(entry.last_seen_seconds);
    wire::write_text8(w, entry.software_version);
  }
  return out;
}

std::optional<MemberRegistry> MemberRegistry::parse(ConstBytes bytes) {
  Reader r(bytes);
  MemberRegistry out;
  if (r.u8() != kRegistryVersion) return std::nullopt;
  while (r.ok() && r.remaining() > 0) {
    const auto id = wire::read_id(r);
    MemberEntry entry;
    const Address ipv4{r.array<16>()};
    if (ipv4 != Address{}) entry.ipv4 = ipv4;
    entry.session = wire::read_key<crypto::SessionPublic>(r);
    entry.key_binding = r.u64le();
    entry.serial = r.u64le();
    entry.until_seconds = r.u64le();
    entry.since_seconds = r.u64le();
    entry.revoked_seconds = r.u64le();
    entry.revoked_by = r.array<8>();
    entry.enrolled_by = r.array<8>();
    entry.token = r.array<8>();
    entry.confirmed = r.u8() == 1;
    entry.is_name_retired = r.u8() == 1;
    entry.is_wg_client = r.u8() == 1;
    entry.name = as_string_view(wire::read_text8(r));
    entry.is_removed = r.u8() == 1;
    entry.is_ephemeral = r.u8() == 1;
    entry.last_seen_seconds = r.u64le();
    entry.software_version = as_string_view(wire::read_text8(r));
    if (!id || !r.ok()) return std::nullopt;
    out.max_serial_ = std::max(out.max_serial_, entry.serial);
    out.entries_.emplace(*id, std::move(entry));
  }
  if (!r.finished()) return std::nullopt;
  return out;
}

}  // namespace ginnel::node

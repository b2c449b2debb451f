// A forgotten ephemeral node can return until its certificate expires, so a name without a suffix
// stays reserved that long. Reservations are unlisted registry entries, keyed by a hash of the
// name.
#pragma once
#include <algorithm>

#include "base/reader.h"
#include "crypto/hash.h"
#include "node/hub_server/member_registry.h"
#include "proto/wire/signing.h"

namespace ginnel::node::name_reservations {

// Further ephemeral nodes get a suffix.
inline constexpr std::ptrdiff_t kReservationsMax = 256;

inline Id key_of(std::string_view name) {
  const auto hash = crypto::blake2s_256({bytes_of("ginnel reserved name v1"), bytes_of(name)});
  return Id(Role::kPeer, Reader(hash).array<16>());
}

inline bool is_reservation(const MemberEntry& entry) {
  return entry.is_removed && entry.revoked_seconds == 0;
}

inline bool can_reserve(const MemberRegistry& registry, std::string_view name,
                        const crypto::SessionPublic& claimant) {
  if (const MemberEntry* entry = registry.find(key_of(name))) return entry->session == claimant;
  return std::ranges::count_if(registry.entries(), [](const auto& item) {
           return is_reservation(item.second);
         }) < kReservationsMax;
}

inline void reserve(MemberRegistry& registry, const PeerRecord& holder, Wall wall) {
  PeerRecord record;
  record.id = key_of(holder.name);
  record.session_key = holder.session_key;
  record.key_binding = holder.key_binding;
  record.serial = holder.serial;
  record.not_after = holder.not_after + wire::kClockGrace;
  record.is_ephemeral = true;
  if (!registry.update(record, wall)) return;
  wire::Revocation unlisted;
  unlisted.id = record.id;
  unlisted.is_removed = true;
  registry.retire_name(unlisted);
}

inline void extend(MemberRegistry& registry, const PeerRecord& holder, Wall wall) {
  if (holder.is_ephemeral && registry.find(key_of(holder.name))) reserve(registry, holder, wall);
}

// Returns false if the name was not reserved.
inline bool release(MemberRegistry& registry, std::string_view name) {
  return registry.remove(key_of(name));
}

inline void release_expired(MemberRegistry& registry, Wall wall) {
  std::vector<Id> expired;
  for (const auto& [key, entry] : registry.entries()) {
    if (is_reservation(entry) && entry.until_seconds < wire::unix_seconds(wall))
      expired.push_back(key);
  }
  for (const Id& key : expired) registry.remove(key);
}

}  // namespace ginnel::node::name_reservations

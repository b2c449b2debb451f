// Resource limits of the metadata store. Changes that exceed them are rejected and counted.
#pragma once
#include <cstddef>

#include "base/instant.h"

namespace ginnel::swim::metadata {

inline constexpr std::size_t kKeyBytesMax = 512;  // for Key::name
inline constexpr std::size_t kValueBytesMax = 1u << 20;
// Includes tombstones. At the limit, both local and remote new keys are rejected.
inline constexpr std::size_t kEntriesMax = 65'536;
// Total size of keys, writer names and values. At the limit, values cannot grow either.
inline constexpr std::size_t kBytesMax = std::size_t{128} << 20;
// With authentication (proto/swim/authenticator.h), each writer gets a fraction of both limits, so
// that it cannot starve the others. Entries from unverified writers share a single quota.
inline constexpr std::size_t kWriterQuotaDivisor = 4;
inline constexpr std::size_t kUnverifiedQuotaDivisor = 2;
// Member entries need no permission, so together they get only a fraction of the store. Each owner
// gets a fraction of that, and unverified owners again share one quota.
inline constexpr std::size_t kMemberSpaceDivisor = 4;
inline constexpr std::size_t kOwnerQuotaDivisor = 16;

// Versions further in the future are rejected, since they would win over every later write.
inline constexpr Nanoseconds kSkewMax = std::chrono::minutes(5);
// For this long after joining, the APIs hold a write until the first sync, which checks the clock.
inline constexpr Nanoseconds kWriteDelayMax = 5s;
// How long tombstones and member-owned entries are replicated.
inline constexpr Nanoseconds kEntryTtl = std::chrono::hours(48);
// Expired tombstones that a replica archives for members that return after a longer absence. Beyond
// this it forgets the oldest, whose keys such a member can resurrect.
inline constexpr std::size_t kArchivedTombstonesMax = 16'384;
inline constexpr Nanoseconds kRenewInterval = kEntryTtl / 2;  // for member-owned entries
// Up to this age, a signed entry is accepted from anyone: if it was deleted, the tombstone still
// has ample time to reach every replica. An older one needs Authenticator::is_current().
inline constexpr Nanoseconds kRelayAgeMax = kEntryTtl / 2;

// Maximum response size per sync. Further syncs follow immediately for the remainder.
inline constexpr std::size_t kResponseBytesMax = 8u << 20;
// Maximum response bytes sent to one member per sync interval.
inline constexpr std::size_t kMemberResponseBytesMax = 4 * kResponseBytesMax;
// Maximum signed entries per message, which bounds the signature verification time.
inline constexpr std::size_t kSignedEntriesMax = 256;
// Responses are split at this size to limit head-of-line blocking.
inline constexpr std::size_t kMessageBytesMax = 2u << 20;
// Concurrent fetches of announced values. Anti-entropy picks up any others.
inline constexpr std::size_t kPullsMax = 64;
// Digest responses per sync interval.
inline constexpr std::size_t kResponsesMax = 256;
inline constexpr std::size_t kMemberResponsesMax = kResponsesMax / 8;
// Maximum queued change events. After an overflow, the application must reread the store.
inline constexpr std::size_t kEventsMax = 131'072;

}  // namespace ginnel::swim::metadata

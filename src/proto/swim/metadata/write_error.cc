#include "proto/swim/metadata/write_error.h"

#include "base/problem_ids.h"

namespace ginnel::swim::metadata {
namespace {

std::string describe_key(const Key& key) {
  if (key.space == Keyspace::kPublished) return "published data";
  return "key " + key.name + (key.owner.empty() ? "" : " of " + key.owner);
}

}  // namespace

Error to_error(WriteError error, const Key& key) {
  const std::string subject = describe_key(key);
  switch (error) {
    case WriteError::kMalformed:
      return {Errc::kUsage,
              subject +
                  ": keys must be 1 to 512 bytes, and member keys are writable only by their owner",
              hints::kCheckMetadataKey};
    case WriteError::kDenied:
      return {Errc::kDenied, subject + ": no rule in the network ACL allows this node to write it",
              hints::kShowPolicy};
    case WriteError::kTooLarge:
      return {Errc::kTooLarge,
              subject + ": exceeds the limit of 512 bytes per key or 1 MiB per value",
              "use a smaller key or value"};
    case WriteError::kFull:
      return {Errc::kLimit,
              subject + ": the metadata store (65536 keys, 128 MiB) or this member's quota is full",
              "delete unused keys, which frees their bytes at once and their entries in 48 hours"};
    case WriteError::kTombstones:
      return {Errc::kLimit,
              subject +
                  ": tombstones of deleted keys count as keys for 48 hours, and with them the "
                  "metadata store (65536 keys) or this member's quota is full",
              "reuse keys, wait for the tombstones to expire, or keep short-lived keys in kv"};
    case WriteError::kUnknownKey:
      return {Errc::kUnknownKey, subject + ": not found", hints::kListMetadata};
    case WriteError::kClockSkew:
      return {Errc::kClock,
              subject + ": its version is more than 5 minutes ahead of this host's clock",
              "correct the clock; if it is right, use another key until that time"};
    case WriteError::kWrongClock:
      return {Errc::kClock,
              subject +
                  ": not written, because this host's clock differs from the other members' by "
                  "more than 5 minutes",
              "synchronize the clocks, for example with NTP"};
  }
  return {Errc::kInternal, subject, ""};
}

Result<void, Error> check_synced(const Metadata& metadata, Instant now) {
  if (metadata.is_skewed(now)) {
    return Fail(Error{Errc::kClock,
                      "metadata may be missing, because this host's clock differs from other "
                      "members' or writers' by more than 5 minutes",
                      "synchronize the clocks, for example with NTP"});
  }
  if (metadata.is_synced()) return {};
  return Fail(
      Error{Errc::kTimeout, "this member has not received all metadata yet", hints::kCheckMembers});
}

Result<void, Error> check_absence(const Metadata& metadata, Instant now) {
  if (metadata.is_synced()) return {};
  if (metadata.is_skewed(now)) return check_synced(metadata, now);
  return Fail(Error{
      Errc::kUnavailable,
      "cannot tell whether that exists: this member has not received all metadata since it started",
      hints::kCheckMembers});
}

}  // namespace ginnel::swim::metadata

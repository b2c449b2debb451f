#include "proto/swim/metadata/write_error.h"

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
              "ginnel metadata put --help"};
    case WriteError::kDenied:
      return {Errc::kDenied, subject + ": no rule in the network ACL allows this node to write it",
              "ginnel acl show"};
    case WriteError::kTooLarge:
      return {Errc::kTooLarge,
              subject + ": exceeds the limit of 512 bytes per key or 1 MiB per value",
              "use a smaller key or value"};
    case WriteError::kFull:
      return {Errc::kTooLarge,
              subject + ": the store (65536 keys, 128 MiB) or this member's quota is full",
              "ginnel metadata ls, then remove unused keys with ginnel metadata del"};
    case WriteError::kUnknownKey:
      return {Errc::kUnknownKey, subject + ": not found", "ginnel metadata ls"};
    case WriteError::kClockSkew:
      return {Errc::kClock, subject + ": the system clock moved back by more than 5 minutes",
              "correct the clock and restart the member"};
    case WriteError::kWrongClock:
      return {Errc::kClock,
              subject +
                  ": not written, because this host's clock differs from the other members' by "
                  "more than 5 minutes",
              "synchronize the clocks, for example with NTP"};
    case WriteError::kNotSynced:
      return {Errc::kUnreachable,
              subject + ": not written, because this member has not received the shared data yet",
              "check that it can reach the others (ginnel members), then retry"};
  }
  return {Errc::kInternal, subject, ""};
}

}  // namespace ginnel::swim::metadata

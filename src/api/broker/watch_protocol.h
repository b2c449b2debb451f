// The command and notification for status events and shared data (see protocol.h).
#pragma once
#include <ginnel/connection.h>
#include <ginnel/lock.h>
#include <ginnel/metadata.h>
#include <ginnel/types.h>

#include <variant>

#include "api/broker/query_protocol.h"

namespace ginnel::broker {

// Per client. Further subscriptions fail with kLimit.
inline constexpr std::size_t kWatchesMax = 1024;
inline constexpr std::size_t kWatchPrefixBytesMax = 512;

// Starts a watch, resumes it after WatchMarker::kPaused, or ends it.
struct Watch {
  enum class Kind : std::uint8_t {
    kPaths,
    kMembers,
    kMaster,
    kConnection,
    kPublished,
    kMetadata,
    kQueries,
    kCount
  };
  std::uint64_t watch = 0;  // chosen by the client
  Kind kind = Kind::kPaths;
  std::string prefix = {};  // for kMetadata, or the pattern of kQueries
  bool is_active = true;
  std::string owner =
      {};  // for kMetadata: selects the keys of this member instead of the shared ones
};

// Only in watches of shared data.
enum class WatchMarker : std::uint8_t {
  kSynced,  // all values that existed at the start have been reported
  kPaused,  // the window is used up
  kCount
};

struct WatchEvent {
  using Value = std::variant<PeerInfo, MemberInfo, std::optional<MasterInfo>, ConnectionState,
                             SharedValue, WatchMarker, IncomingQuery>;
  std::uint64_t watch = 0;
  Value value;
};

}  // namespace ginnel::broker

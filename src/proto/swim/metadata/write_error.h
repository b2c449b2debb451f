// Converts a WriteError to a user-facing error.
#pragma once
#include <ginnel/error.h>

#include "proto/swim/metadata/metadata.h"

namespace ginnel::swim::metadata {

Error to_error(WriteError error, const Key& key);

inline Error sync_timeout_error() {
  return {Errc::kTimeout, "this member has not received the shared data yet",
          "check that it can reach the others: ginnel members"};
}

inline Result<void, Error> check_synced(const Metadata& metadata, Instant) {
  if (!metadata.is_synced()) return Fail(sync_timeout_error());
  return {};
}

}  // namespace ginnel::swim::metadata

// The user-facing errors of the metadata store.
#pragma once
#include <ginnel/error.h>

#include "proto/swim/metadata/metadata.h"

namespace ginnel::swim::metadata {

Error to_error(WriteError error, const Key& key);

// Fails with kClock, or with kTimeout while it is worth waiting.
Result<void, Error> check_synced(const Metadata& metadata, Instant now);

// For a read that has found nothing. Fails with kUnavailable or kClock unless that proves absence.
Result<void, Error> check_absence(const Metadata& metadata, Instant now);

}  // namespace ginnel::swim::metadata

// Reads a node's records at startup, and decides what happens if they are corrupt.
#pragma once
#include <ginnel/id.h>

#include "node/common/persistent_state.h"
#include "runtime/store/database.h"

namespace ginnel::runtime {

struct LoadedRecords {
  node::PersistentState state{};  // without the corrupt records
  store::Records repairs{};       // must be part of the node's first transaction
  std::string problem{};          // for the operator; empty if all records are intact
};

// A peer starts without its corrupt records, because its hubs can replace them. So does a hub,
// unless that could undo a revocation. A copy of the damaged database is kept beside it. Errors:
// kVersion; on a hub also kFile and kPermission. The database is then unchanged.
Result<LoadedRecords, Error> load_records(const store::Database& database, Role role);

}  // namespace ginnel::runtime

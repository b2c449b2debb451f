// Reads a node's rows at startup, and decides what happens if they are corrupt.
#pragma once
#include <ginnel/id.h>

#include "node/core/persistent_state.h"
#include "store/database.h"

namespace ginnel::runtime {

struct LoadedRecords {
  node::PersistentState state{};  // without the corrupt rows
  store::Records repairs{};       // must be part of the node's first transaction
  std::string problem{};          // for the operator; empty if all rows are intact
};

// A peer starts without its corrupt rows, because its hubs can replace them. So does a hub,
// unless that could undo a revocation. A copy of the damaged database is kept beside it. Errors:
// kVersion; on a hub also kFile and kPermission. The database is then unchanged.
Result<LoadedRecords, Error> load_records(const store::Database& database, Role role);

}  // namespace ginnel::runtime

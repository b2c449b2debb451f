// `ginnel doctor`: collects facts, runs the checks and optionally applies safe fixes.
//
// Blocks for a few seconds if hubs are unreachable. Not thread-safe.
#pragma once
#include <vector>

#include "cli/diagnostics/checks.h"

namespace ginnel::diagnostics {

struct DoctorOptions {
  store::StatePaths paths;
  config::GetEnvironment get_environment;
  Daemon daemon;  // unset if the daemon is not running
  // Fix sysctls and file modes and clean up after killed nodes. Nothing else is modified.
  bool fix = false;
  // Probed if the node stores no identity, as is the case for an ephemeral node.
  std::vector<KnownHub> daemon_hubs{};
};

struct Diagnosis {
  std::vector<Check> checks;       // after any fixes
  std::vector<std::string> fixes;  // outcome of each attempted fix
};

Diagnosis diagnose(const DoctorOptions& options);

}  // namespace ginnel::diagnostics

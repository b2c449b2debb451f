// Detects and removes state left by a killed node: /etc/hosts entries, sockets and router settings.
// Its device remains for the next start.
#pragma once
#include <string>
#include <vector>

#include "cli/diagnostics/check.h"
#include "store/state_paths.h"

namespace ginnel::diagnostics {

Check check_leftovers();
// Never touches a running node's state. Returns a description of each action or failure.
std::vector<std::string> remove_leftovers(const store::StatePaths& paths);

}  // namespace ginnel::diagnostics

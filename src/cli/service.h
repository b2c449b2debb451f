// Starts and stops a node through its systemd unit, so that it runs in the unit's sandbox.
#pragma once
#include <ginnel/error.h>

#include <optional>
#include <string>

#include "cli/context.h"
#include "store/state_paths.h"

namespace ginnel::cli {

// Returns the installed unit that manages this node. Returns nullopt if there is none, if the
// caller is not root, or if the caller is one of the unit's own commands.
std::optional<std::string> managing_unit(const Context& context, const store::StatePaths& paths);
// Runs `systemctl ACTION UNIT`, which waits for the result. Errors: kInternal, and those of
// daemon::run_daemon().
Result<void, Error> control_unit(const std::string& action, const std::string& unit);

}  // namespace ginnel::cli

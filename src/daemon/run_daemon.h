#pragma once
#include <ginnel/error.h>

#include <functional>

#include "setup/setup.h"
#include "store/state_paths.h"

namespace ginnel::daemon {

struct DaemonOptions {
  store::StatePaths paths;
  std::function<void()> on_ready;  // called when startup is complete
  // If set, enrolls an ephemeral node instead of loading an identity.
  std::optional<setup::JoinOptions> ephemeral{};
};
// Runs the node until SIGTERM, SIGINT or `ginnel down`, then leaves the network gracefully. Logs to
// stderr. Errors: kNotJoined, kAlreadyRunning, kPortBusy, kAddressInUse, kKeyUnreadable,
// kKeyFileMode, kConfig*, kPermission.
Result<void, Error> run_daemon(const DaemonOptions& options);

}  // namespace ginnel::daemon

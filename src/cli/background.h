// `up` without --foreground: runs the daemon as a background process.
#pragma once
#include <ginnel/error.h>

#include "daemon/run_daemon.h"

namespace ginnel::cli {

// Returns once the daemon is ready or has failed. It logs to state/daemon.log, which is truncated
// first if larger than 10 MiB.
Result<void, Error> run_in_background(const daemon::DaemonOptions& options);

}  // namespace ginnel::cli

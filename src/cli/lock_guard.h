// `ginnel lock` runs as two processes, so that its command cannot outlive the lock if one is killed
// or stopped:
//
//   ginnel lock (the guard) --> lock-supervisor (LockHolder) --> command --> descendants
//
// Both are subreapers, and each ends all descendants if the other dies. They share the connection
// to the daemon, which keeps renewing the lock until the survivor has finished.
#pragma once
#include "cli/lock_holder.h"

namespace ginnel::cli {

/// Starts the supervisor, forwards signals to it and returns its result. The caller must be
/// single-threaded. Errors: those of LockHolder::run.
Outcome run_under_lock(const LockJob& job);

}  // namespace ginnel::cli

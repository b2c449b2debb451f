// An ephemeral daemon may have no state directory, so it locks a file next to its control socket.
#pragma once
#include <ginnel/remedy.h>

#include "io/file.h"
#include "store/state_paths.h"

namespace ginnel::store {

inline std::filesystem::path ephemeral_lock_path(const StatePaths& paths) {
  return paths.socket.string() + ".lock";
}

// Fails with kAlreadyRunning while an ephemeral daemon is joining or running. Creates no file.
inline Result<void, Error> check_no_ephemeral_daemon(const StatePaths& paths) {
  std::error_code ignored;
  if (paths.socket.empty() || !std::filesystem::exists(ephemeral_lock_path(paths), ignored))
    return {};
  const auto lock = io::LockFile::acquire(ephemeral_lock_path(paths));
  if (lock || lock.error().code != Errc::kAlreadyRunning) return {};
  return Fail(
      Error{Errc::kAlreadyRunning, lock.error().text, Remedy::kStopDaemonOrChangeDirectory});
}

}  // namespace ginnel::store

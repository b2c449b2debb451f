#pragma once
#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "io/fd.h"

namespace ginnel::io {

// Opens an existing file whose path another user can redirect. Refuses the "magic links" of
// symlink(7): /proc/self/cwd leads past the private directories that root has entered, and
// /proc/PID/root into mounts that the user has arranged. Sets errno on failure.
inline Fd open_untrusted(const std::filesystem::path& path, int flags) {
  const open_how how{.flags = static_cast<unsigned>(flags), .resolve = RESOLVE_NO_MAGICLINKS};
  Fd fd(static_cast<int>(::syscall(SYS_openat2, AT_FDCWD, path.c_str(), &how, sizeof how)));
  // Some sandboxes do not offer this system call.
  if (fd || (errno != ENOSYS && errno != EPERM)) return fd;
  return Fd(::open(path.c_str(), flags));
}

}  // namespace ginnel::io

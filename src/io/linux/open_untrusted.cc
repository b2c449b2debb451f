#include "io/linux/open_untrusted.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <deque>

namespace ginnel::io {

Fd open_untrusted(const std::filesystem::path& path, int flags) {
  const open_how how{.flags = static_cast<unsigned>(flags), .resolve = RESOLVE_NO_MAGICLINKS};
  Fd fd(static_cast<int>(::syscall(SYS_openat2, AT_FDCWD, path.c_str(), &how, sizeof how)));
  if (fd || (errno != ENOSYS && errno != EPERM)) return fd;
  return open_by_components(path, flags);
}

// The other user can replace a component at any moment. So the kernel never follows a link here,
// and each component is inspected through the descriptor that is then used.
Fd open_by_components(const std::filesystem::path& path, int flags) {
  std::deque<std::filesystem::path> remaining(path.begin(), path.end());
  Fd directory;
  for (int links = 0; !remaining.empty();) {
    // A trailing slash yields an empty component.
    const std::filesystem::path name = remaining.front().empty() ? "." : remaining.front();
    remaining.pop_front();
    const int at = directory ? directory.get() : AT_FDCWD;
    Fd next(::openat(at, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    struct stat status{};
    if (!next || ::fstat(next.get(), &status) != 0) return {};
    if (!S_ISLNK(status.st_mode)) {
      if (remaining.empty()) return Fd(::openat(at, name.c_str(), flags | O_NOFOLLOW));
      directory = std::move(next);
      continue;
    }
    struct statfs file_system{};
    if (::fstatfs(next.get(), &file_system) != 0) return {};
    if (file_system.f_type == PROC_SUPER_MAGIC || ++links > kSymbolicLinksMax) {
      errno = ELOOP;
      return {};
    }
    std::array<char, PATH_MAX> text{};
    if (::readlinkat(next.get(), "", text.data(), text.size() - 1) < 0) return {};
    const std::filesystem::path target = text.data();
    remaining.insert(remaining.begin(), target.begin(), target.end());
  }
  errno = ENOENT;  // the path is empty
  return {};
}

}  // namespace ginnel::io

#include "io/linux/file_watch.h"

#include <sys/inotify.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "io/system_error.h"

namespace ginnel::io {
namespace {

// Watch the directory too, because most programs replace a file by renaming.
constexpr std::uint32_t kDirectoryEvents = IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO;

}  // namespace

Result<std::unique_ptr<FileWatch>, Error> FileWatch::open(const std::filesystem::path& path) {
  Fd fd(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
  if (!fd) return Fail(system_error(errno, Errc::kInternal, "watch " + path.string()));
  std::unique_ptr<FileWatch> out(new FileWatch(std::move(fd), path));
  out->directory_watch_ =
      ::inotify_add_watch(out->fd(), path.parent_path().c_str(), kDirectoryEvents);
  if (out->directory_watch_ < 0)
    return Fail(system_error(errno, Errc::kInternal, "watch " + path.parent_path().string()));
  out->watch_file();
  return out;
}

// Watches the file itself, because writes through another path to the same inode produce no
// directory event.
void FileWatch::watch_file() {
  (void)::inotify_add_watch(fd_.get(), path_.c_str(), IN_CLOSE_WRITE);
}

bool FileWatch::poll_changed() {
  bool changed = false;
  alignas(inotify_event) std::array<char, 4096> bytes;
  for (;;) {
    const ssize_t bytes_read = ::read(fd_.get(), bytes.data(), bytes.size());
    if (bytes_read <= 0) break;
    for (ssize_t offset = 0; offset < bytes_read;) {
      inotify_event event;
      std::memcpy(&event, &bytes[static_cast<std::size_t>(offset)], sizeof event);
      const char* name = &bytes[static_cast<std::size_t>(offset)] + sizeof event;
      const bool is_directory_event = event.wd == directory_watch_ && event.len > 0;
      changed = changed || !is_directory_event || path_.filename() == name;
      offset += static_cast<ssize_t>(sizeof event + event.len);
    }
  }
  if (changed) watch_file();  // the inode may have changed
  return changed;
}

}  // namespace ginnel::io

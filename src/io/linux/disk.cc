#include "io/linux/disk.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "io/blocking.h"
#include "io/fd.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

namespace fs = std::filesystem;

// The probe writes this much data, because creating an empty file can succeed on a full disk.
constexpr std::size_t kWriteProbeBytes = 4096;

fs::path nearest_existing(fs::path directory) {
  std::error_code ignored;
  while (!fs::exists(directory, ignored) && directory.has_relative_path())
    directory = directory.parent_path();
  return directory;
}

// Returns the topmost ancestor on the same device.
fs::path mount_point(fs::path directory) {
  struct stat info{};
  if (::stat(directory.c_str(), &info) != 0) return directory;
  while (directory.has_relative_path()) {
    struct stat parent_info{};
    const fs::path parent = directory.parent_path();
    if (::stat(parent.c_str(), &parent_info) != 0 || parent_info.st_dev != info.st_dev) break;
    directory = parent;
  }
  return directory;
}

// Returns 0 or an errno value.
int try_to_write(const fs::path& directory) {
  std::string path = (directory / ".ginnel-XXXXXX").string();
  const Fd fd(::mkostemp(path.data(), O_CLOEXEC));
  if (!fd) return errno;
  ::unlink(path.c_str());
  constexpr std::array<char, kWriteProbeBytes> kBytes{};
  if (::write(fd.get(), kBytes.data(), kBytes.size()) < 0) return errno;
  // Some file systems report ENOSPC only on fsync.
  return ::fsync(fd.get()) == 0 ? 0 : errno;
}

std::string disk_error_hint(int error_number, const std::string& disk) {
  if (error_number == EROFS) return "mount -o remount,rw " + disk + "; check dmesg for the cause";
  if (error_number == EIO) return "check dmesg for disk errors";
  return "free up disk space (df -h " + disk + "; df -i " + disk + " for inodes)";
}

}  // namespace

std::optional<Error> check_disk_writable(const fs::path& directory) {
  assert_may_block("testing a disk");
  const fs::path existing = nearest_existing(directory);
  const int error_number = try_to_write(existing);
  if (!is_disk_error(error_number)) return std::nullopt;
  const std::string disk = mount_point(existing).string();
  return Error{Errc::kFile,
               "cannot write to " + directory.string() + " (disk " + disk +
                   "): " + io::errno_text(error_number),
               disk_error_hint(error_number, disk)};
}

}  // namespace ginnel::io

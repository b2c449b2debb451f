#include "io/disk.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "io/fd.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

namespace fs = std::filesystem;

// A full disk may still accept a new name, but no contents. So the test file needs some.
constexpr std::size_t kTriedBytes = 4096;

fs::path nearest_existing(fs::path folder) {
  std::error_code ignored;
  while (!fs::exists(folder, ignored) && folder.has_relative_path()) folder = folder.parent_path();
  return folder;
}

// The highest parent folder that is on the same disk.
fs::path mount_point(fs::path folder) {
  struct stat own{};
  if (::stat(folder.c_str(), &own) != 0) return folder;
  while (folder.has_relative_path()) {
    struct stat above{};
    const fs::path parent = folder.parent_path();
    if (::stat(parent.c_str(), &above) != 0 || above.st_dev != own.st_dev) break;
    folder = parent;
  }
  return folder;
}

// 0, or errno.
int try_to_write(const fs::path& folder) {
  std::string path = (folder / ".ginnel-XXXXXX").string();
  const Fd fd(::mkostemp(path.data(), O_CLOEXEC));
  if (!fd) return errno;
  ::unlink(path.c_str());
  constexpr std::array<char, kTriedBytes> kBytes{};
  if (::write(fd.get(), kBytes.data(), kBytes.size()) < 0) return errno;
  // Some file systems check only now whether there is room.
  return ::fsync(fd.get()) == 0 ? 0 : errno;
}

std::string fix_for(int number, const std::string& disk) {
  if (number == EROFS) return "mount -o remount,rw " + disk + "; dmesg may say why it is read-only";
  if (number == EIO) return "dmesg says what is wrong with the disk";
  return "free space there (df -h " + disk + "; df -i " + disk + " for files)";
}

}  // namespace

bool is_disk_error(int number) {
  return number == ENOSPC || number == EDQUOT || number == EROFS || number == EIO;
}

std::optional<Error> disk_trouble(const fs::path& folder) {
  const fs::path where = nearest_existing(folder);
  const int number = try_to_write(where);
  if (!is_disk_error(number)) return std::nullopt;
  const std::string disk = mount_point(where).string();
  return Error{Errc::kFile,
               "nothing can be written in " + folder.string() + " (disk " + disk +
                   "): " + io::errno_text(number),
               fix_for(number, disk)};
}

}  // namespace ginnel::io

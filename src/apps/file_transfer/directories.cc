#include "apps/file_transfer/directories.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <set>

#include "io/system_error.h"

namespace ginnel::apps {
namespace {

using file_transfer::RejectCode;
using file_transfer::Rejection;

constexpr int kDirectoryFlags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;

Rejection directory_rejection(int error_number, const std::string& name) {
  // A symlink or file is in the way.
  if (error_number == ELOOP || error_number == ENOTDIR)
    return {RejectCode::kDenied, "\"" + name + "\" is not a directory on the receiver"};
  return errno_rejection(error_number, "directory \"" + name + "\"");
}

// Returns nullopt if the directory cannot be read.
std::optional<std::vector<std::string>> list_directory(int directory) {
  const int copy = ::openat(directory, ".", kDirectoryFlags);  // `stream` closes it
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(copy < 0 ? nullptr : ::fdopendir(copy),
                                                   ::closedir);
  if (!stream) return std::nullopt;
  std::vector<std::string> out;
  while (const dirent* entry = ::readdir(stream.get())) {
    const std::string name = entry->d_name;
    if (name != "." && name != "..") out.push_back(name);
  }
  return out;
}

}  // namespace

Rejection errno_rejection(int error_number, const std::string& what) {
  return {RejectCode::kFile, what + ": " + io::errno_text(error_number)};
}

Result<io::Fd, Rejection> open_directory(const io::Fd& parent, const std::string& name,
                                         unsigned mode) {
  io::Fd out(::openat(parent.get(), name.c_str(), kDirectoryFlags));
  if (out) return out;
  if (errno != ENOENT) return Fail(directory_rejection(errno, name));
  if (::mkdirat(parent.get(), name.c_str(), 0700) != 0 && errno != EEXIST)
    return Fail(directory_rejection(errno, name));
  out = io::Fd(::openat(parent.get(), name.c_str(), kDirectoryFlags));
  if (!out || ::fchmod(out.get(), mode) != 0) return Fail(directory_rejection(errno, name));
  return out;
}

Result<io::Fd, Rejection> open_staging_directory(const io::Fd& parent, const std::string& name) {
  struct stat status{};
  const bool exists = ::fstatat(parent.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0;
  if (exists && !S_ISDIR(status.st_mode)) remove_entry(parent.get(), name);  // formerly a file
  if (exists && S_ISDIR(status.st_mode) && (status.st_mode & 0700) != 0700)
    std::ignore = ::fchmodat(parent.get(), name.c_str(), 0700, 0);  // the next step reports failure
  return open_directory(parent, name, 0700);
}

// Recursion is bounded, because only directories created by transfers are removed, and their depth
// is limited.
bool remove_entry(int parent, const std::string& name) {
  if (::unlinkat(parent, name.c_str(), 0) == 0 || errno == ENOENT) return true;
  const io::Fd directory(::openat(parent, name.c_str(), kDirectoryFlags));
  if (!directory) return false;
  ::fchmod(directory.get(), 0700);
  for (const std::string& inner :
       list_directory(directory.get()).value_or(std::vector<std::string>()))
    remove_entry(directory.get(), inner);
  return ::unlinkat(parent, name.c_str(), AT_REMOVEDIR) == 0;
}

bool prune_to_manifest(const io::Fd& directory,
                       const std::vector<file_transfer::ManifestEntry>& entries) {
  std::set<std::string, std::less<>> missing;
  for (const file_transfer::ManifestEntry& entry : entries) missing.insert(entry.name);
  const auto names = list_directory(directory.get());
  if (!names) return false;
  for (const std::string& name : *names) {
    if (missing.erase(name) == 0) remove_entry(directory.get(), name);
  }
  return missing.empty();
}

}  // namespace ginnel::apps

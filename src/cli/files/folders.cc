#include "cli/files/folders.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <set>

#include "io/system_error.h"

namespace ginnel::cli {
namespace {

using transfer::Refusal;
using transfer::Why;

constexpr int kFolderFlags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;

Refusal folder_refusal(int number, const std::string& name) {
  // ELOOP and ENOTDIR mean: there is a symbolic link or a file where a folder should be.
  if (number == ELOOP || number == ENOTDIR)
    return {Why::kDenied, "\"" + name + "\" is no folder of the receiver's"};
  return system_refusal(number, "folder \"" + name + "\"");
}

// nullopt: the folder cannot be read.
std::optional<std::vector<std::string>> names_in(int folder) {
  const int copy = ::openat(folder, ".", kFolderFlags);  // `stream` closes it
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

Refusal system_refusal(int number, const std::string& what) {
  return {Why::kFile, what + ": " + io::errno_text(number)};
}

Result<io::Fd, Refusal> open_folder(const io::Fd& parent, const std::string& name, unsigned mode) {
  io::Fd out(::openat(parent.get(), name.c_str(), kFolderFlags));
  if (out) return out;
  if (errno != ENOENT) return Fail(folder_refusal(errno, name));
  if (::mkdirat(parent.get(), name.c_str(), 0700) != 0 && errno != EEXIST)
    return Fail(folder_refusal(errno, name));
  out = io::Fd(::openat(parent.get(), name.c_str(), kFolderFlags));
  if (!out || ::fchmod(out.get(), mode) != 0) return Fail(folder_refusal(errno, name));
  return out;
}

Result<io::Fd, Refusal> open_own_folder(const io::Fd& parent, const std::string& name) {
  struct stat status{};
  const bool there = ::fstatat(parent.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0;
  if (there && !S_ISDIR(status.st_mode)) remove_entry(parent.get(), name);  // it was a file earlier
  if (there && S_ISDIR(status.st_mode) && (status.st_mode & 0700) != 0700)
    std::ignore = ::fchmodat(parent.get(), name.c_str(), 0700, 0);  // the next step reports failure
  return open_folder(parent, name, 0700);
}

// The recursion is limited, because it removes only folders that a transfer made or may replace,
// and these have a limited depth.
bool remove_entry(int parent, const std::string& name) {
  if (::unlinkat(parent, name.c_str(), 0) == 0 || errno == ENOENT) return true;
  const io::Fd folder(::openat(parent, name.c_str(), kFolderFlags));
  if (!folder) return false;
  ::fchmod(folder.get(), 0700);
  for (const std::string& inner : names_in(folder.get()).value_or(std::vector<std::string>()))
    remove_entry(folder.get(), inner);
  return ::unlinkat(parent, name.c_str(), AT_REMOVEDIR) == 0;
}

bool keep_listed(const io::Fd& folder, const std::vector<transfer::FolderRow>& rows) {
  std::set<std::string, std::less<>> missing;
  for (const transfer::FolderRow& row : rows) missing.insert(row.name);
  const auto names = names_in(folder.get());
  if (!names) return false;
  for (const std::string& name : *names) {
    if (missing.erase(name) == 0) remove_entry(folder.get(), name);
  }
  return missing.empty();
}

}  // namespace ginnel::cli

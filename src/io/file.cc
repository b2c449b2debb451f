#include "io/file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdlib>

#include "io/disk.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

Error file_error(int number, const char* verb, const std::filesystem::path& path) {
  return system_error(number, Errc::kFile, std::string(verb) + " " + path.string());
}

// 0, or errno.
int write_all(int fd, ConstBytes bytes, const FileCalls& calls = system_calls()) {
  while (!bytes.empty()) {
    const ssize_t wrote = calls.write(fd, bytes);
    if (wrote < 0 && errno == EINTR) continue;
    if (wrote < 0) return errno;
    bytes = bytes.subspan(static_cast<std::size_t>(wrote));
  }
  return 0;
}

// Without this the rename itself may be lost in a power cut.
int sync_folder(const std::filesystem::path& folder, const FileCalls& calls) {
  const Fd fd(::open(folder.empty() ? "." : folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return fd && calls.sync(fd.get()) == 0 ? 0 : errno;
}

// Gives a new file to the owner of its folder. Not in a folder where everybody may write, such as
// /tmp.
void give_to_owner_of_folder(int fd, const std::filesystem::path& path) {
  if (::geteuid() != 0) return;
  const std::filesystem::path folder = path.has_parent_path() ? path.parent_path() : ".";
  struct stat status{};
  if (::stat(folder.c_str(), &status) != 0 || (status.st_mode & S_IWOTH) != 0) return;
  [[maybe_unused]] const int given = ::fchown(fd, status.st_uid, status.st_gid);
}

// Takes the owner, and if asked the mode, from the file that `fd` will replace.
mode_t take_over(int fd, const std::filesystem::path& path, const WriteOptions& options) {
  struct stat status{};
  if (::lstat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) {
    give_to_owner_of_folder(fd, path);
    return options.mode;
  }
  // Only root may change the owner; others may keep the group if they belong to it.
  if (::fchown(fd, status.st_uid, status.st_gid) != 0) {
    [[maybe_unused]] const int kept = ::fchown(fd, static_cast<uid_t>(-1), status.st_gid);
  }
  return options.keeps_mode ? status.st_mode & 0777 : options.mode;
}

int fill_temporary(const Fd& fd, ConstBytes bytes, mode_t mode, const FileCalls& calls) {
  // Set the mode first, so that a key is never in a file that others can open.
  if (::fchmod(fd.get(), mode) != 0) return errno;
  if (const int number = write_all(fd.get(), bytes, calls)) return number;
  return calls.sync(fd.get()) == 0 ? 0 : errno;
}

// If the disk accepts no new file, we lock the file of an earlier run, or else its folder.
Fd open_lock(const std::filesystem::path& path) {
  Fd fd = open_or_make(path, O_RDWR, 0600);
  if (fd || !is_disk_error(errno)) return fd;
  fd = Fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (fd) return fd;
  return Fd(::open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

Result<void, Error> write_owner(const Fd& fd, const std::filesystem::path& path) {
  const std::string pid = std::to_string(::getpid()) + "\n";
  int number = ::ftruncate(fd.get(), 0) == 0 ? 0 : errno;
  if (number == 0) number = write_all(fd.get(), bytes_of(pid));
  // The number is only for people; the lock works without it. EINVAL: the file is open only for
  // reading.
  if (number == 0 || number == EINVAL || is_disk_error(number)) return {};
  return Fail(file_error(number, "lock", path));
}

}  // namespace

int FileCalls::make_temporary(char* name) const { return ::mkostemp(name, O_CLOEXEC); }
ssize_t FileCalls::write(int fd, ConstBytes bytes) const {
  return ::write(fd, bytes.data(), bytes.size());
}
int FileCalls::sync(int fd) const { return ::fsync(fd); }
int FileCalls::rename(const char* from, const char* to) const { return ::rename(from, to); }

const FileCalls& system_calls() {
  static const FileCalls calls{};
  return calls;
}

Result<void, Error> write_file(const std::filesystem::path& path, ConstBytes bytes,
                               const WriteOptions& options) {
  std::string temporary = path.string() + ".XXXXXX";
  const FileCalls& calls = options.calls;
  Fd fd(calls.make_temporary(temporary.data()));  // made with mode 0600
  if (!fd) return Fail(file_error(errno, "write", path));
  int number = fill_temporary(fd, bytes, take_over(fd.get(), path, options), calls);
  if (number == 0 && calls.rename(temporary.c_str(), path.c_str()) != 0) number = errno;
  if (number != 0) {
    ::unlink(temporary.c_str());
    return Fail(file_error(number, "write", path));
  }
  number = sync_folder(path.parent_path(), calls);
  if (number != 0) return Fail(file_error(number, "write", path));
  return {};
}

Result<void, Error> make_folder(const std::filesystem::path& folder, mode_t mode) {
  std::error_code error;
  if (folder.empty() || std::filesystem::is_directory(folder, error)) return {};
  std::filesystem::create_directories(folder, error);
  if (!error && ::chmod(folder.c_str(), mode) == 0) return {};
  const int number = error ? error.value() : errno;
  Error refused = file_error(number, "make folder", folder);
  refused.hint = refused.code == Errc::kPermission
                     ? "run with sudo, or choose another folder with --dir"
                     : "choose another folder with --dir";
  return Fail(std::move(refused));
}

Result<ByteVector, Error> read_file(const std::filesystem::path& path, const ReadOptions& options) {
  // O_NONBLOCK: a FIFO put in a file's place must not hang us.
  const Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!fd) return Fail(file_error(errno, "read", path));
  struct stat status{};
  if (::fstat(fd.get(), &status) != 0) return Fail(file_error(errno, "read", path));
  if (!S_ISREG(status.st_mode)) {
    return Fail(Error{Errc::kFile, "read " + path.string() + ": not a regular file", {}});
  }
  if (options.secret && (status.st_mode & (S_IRGRP | S_IROTH)) != 0) {
    return Fail(Error{Errc::kKeyFileMode, path.string() + ": others can read it",
                      "chmod 600 " + path.string()});
  }
  // Reads the stated size and one byte more, to see the end; the file may grow meanwhile.
  const auto said = static_cast<std::size_t>(std::max<off_t>(status.st_size, 0));
  ByteVector bytes(std::min(said, options.bytes_max) + 1);
  std::size_t size = 0;
  while (size <= options.bytes_max) {
    if (size == bytes.size()) bytes.resize(std::min(2 * size, options.bytes_max + 1));
    const ssize_t got = ::read(fd.get(), bytes.data() + size, bytes.size() - size);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return Fail(file_error(errno, "read", path));
    if (got == 0) break;
    size += static_cast<std::size_t>(got);
  }
  if (size > options.bytes_max) {
    return Fail(Error{
        Errc::kFile,
        "read " + path.string() + ": longer than " + std::to_string(options.bytes_max) + " bytes",
        {}});
  }
  bytes.resize(size);
  return bytes;
}

// O_EXCL: we only change the owner of a file that we made, never of one to which a link leads.
Fd open_or_make(const std::filesystem::path& path, int flags, mode_t mode) {
  Fd made(::open(path.c_str(), flags | O_CREAT | O_EXCL | O_CLOEXEC, mode));
  if (made) {
    give_to_owner_of_folder(made.get(), path);
    return made;
  }
  if (errno != EEXIST) return made;
  return Fd(::open(path.c_str(), flags | O_CLOEXEC));
}

Result<LockFile, Error> LockFile::take(const std::filesystem::path& path) {
  Fd fd = open_lock(path);
  if (!fd) return Fail(file_error(errno, "lock", path));
  if (::flock(fd.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return Fail(file_error(errno, "lock", path));
    std::array<char, 16> text{};
    const ssize_t got = ::read(fd.get(), text.data(), text.size() - 1);
    int pid = 0;
    if (got > 0) std::from_chars(text.data(), text.data() + got, pid);
    const std::string who = pid > 0 ? "process " + std::to_string(pid) : "another process";
    return Fail(Error{Errc::kAlreadyRunning, path.string() + ": " + who + " holds it", {}});
  }
  if (auto written = write_owner(fd, path); !written) return Fail(written.error());
  return LockFile(std::move(fd));
}

}  // namespace ginnel::io

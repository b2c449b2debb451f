#include "io/file.h"

#include <ginnel/remedy.h>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdlib>

#include "base/problem_ids.h"
#include "io/blocking.h"
#include "io/linux/as_owner.h"
#include "io/linux/open_untrusted.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

Error file_error(int error_number, const char* operation, const std::filesystem::path& path) {
  return system_error(error_number, Errc::kFile, std::string(operation) + " " + path.string());
}

// Returns 0 or an errno value.
int write_all(int fd, ConstBytes bytes, const FileSyscalls& calls = default_syscalls()) {
  while (!bytes.empty()) {
    const ssize_t written = calls.write(fd, bytes);
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return errno;
    bytes = bytes.subspan(static_cast<std::size_t>(written));
  }
  return 0;
}

// Makes a rename durable.
int sync_directory(const std::filesystem::path& directory, const FileSyscalls& calls) {
  const Fd fd(
      ::open(directory.empty() ? "." : directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return fd && calls.sync(fd.get()) == 0 ? 0 : errno;
}

// O_NONBLOCK avoids hanging if the path is a FIFO.
Fd open_for_reading(const std::filesystem::path& path) {
  constexpr int kFlags = O_RDONLY | O_CLOEXEC | O_NONBLOCK;
  if (AsOwner::is_active()) return open_untrusted(path, kFlags);
  return Fd(::open(path.c_str(), kFlags));
}

// Returns the mode to use. A mode that is preserved needs the owner and group that it was set for.
mode_t inherit_metadata(int fd, const std::filesystem::path& path, const WriteOptions& options) {
  struct stat status{};
  if (!options.preserve_mode || ::lstat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode))
    return options.mode;
  // Only root may change the owner; others may keep the group if they belong to it.
  if (::fchown(fd, status.st_uid, status.st_gid) != 0) {
    [[maybe_unused]] const int ignored = ::fchown(fd, static_cast<uid_t>(-1), status.st_gid);
  }
  return status.st_mode & 0777;
}

int fill_temporary(const Fd& fd, ConstBytes bytes, mode_t mode, const FileSyscalls& calls) {
  // Set the mode first, so that a key is never in a file that others can open.
  if (::fchmod(fd.get(), mode) != 0) return errno;
  if (const int error_number = write_all(fd.get(), bytes, calls)) return error_number;
  return calls.sync(fd.get()) == 0 ? 0 : errno;
}

// If the file cannot be written, lock it read-only or, failing that, lock its directory.
Fd open_lock(const std::filesystem::path& path) {
  Fd fd = open_or_create(path, O_RDWR, 0600);
  if (fd || !is_disk_error(errno)) return fd;
  fd = open_for_reading(path);
  if (fd) return fd;
  return Fd(::open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

Result<void, Error> write_pid(const Fd& fd, const std::filesystem::path& path) {
  const std::string pid = std::to_string(::getpid()) + "\n";
  int error_number = ::ftruncate(fd.get(), 0) == 0 ? 0 : errno;
  if (error_number == 0) error_number = write_all(fd.get(), bytes_of(pid));
  // The pid is informational, so tolerate disk errors. EINVAL means the fd is read-only.
  if (error_number == 0 || error_number == EINVAL || is_disk_error(error_number)) return {};
  return Fail(file_error(error_number, "lock", path));
}

}  // namespace

int FileSyscalls::make_temporary(char* name) const { return ::mkostemp(name, O_CLOEXEC); }
ssize_t FileSyscalls::write(int fd, ConstBytes bytes) const {
  return ::write(fd, bytes.data(), bytes.size());
}
int FileSyscalls::sync(int fd) const { return ::fsync(fd); }
int FileSyscalls::rename(const char* from, const char* to) const { return ::rename(from, to); }

const FileSyscalls& default_syscalls() {
  static const FileSyscalls calls{};
  return calls;
}

Result<void, Error> write_file(const std::filesystem::path& path, ConstBytes bytes,
                               const WriteOptions& options) {
  assert_may_block("writing a file");
  std::string temporary = path.string() + ".XXXXXX";
  const FileSyscalls& calls = options.calls;
  Fd fd(calls.make_temporary(temporary.data()));  // created with mode 0600
  if (!fd) return Fail(file_error(errno, "write", path));
  int error_number = fill_temporary(fd, bytes, inherit_metadata(fd.get(), path, options), calls);
  if (error_number == 0 && calls.rename(temporary.c_str(), path.c_str()) != 0) error_number = errno;
  if (error_number != 0) {
    ::unlink(temporary.c_str());
    return Fail(file_error(error_number, "write", path));
  }
  error_number = sync_directory(path.parent_path(), calls);
  if (error_number != 0) return Fail(file_error(error_number, "write", path));
  return {};
}

Result<void, Error> make_directory(const std::filesystem::path& directory, mode_t mode) {
  std::error_code error;
  if (directory.empty() || std::filesystem::is_directory(directory, error)) return {};
  std::filesystem::create_directories(directory, error);
  if (!error && ::chmod(directory.c_str(), mode) == 0) return {};
  const int error_number = error ? error.value() : errno;
  Error failure = file_error(error_number, "create directory", directory);
  failure.set_remedy(failure.code == Errc::kPermission ? hints::kChangeUserOrDirectory
                                                       : Remedy::kChangeDirectory);
  return Fail(std::move(failure));
}

Result<ByteVector, Error> read_file(const std::filesystem::path& path, const ReadOptions& options) {
  const Fd fd = open_for_reading(path);
  if (!fd) return Fail(file_error(errno, "read", path));
  struct stat status{};
  if (::fstat(fd.get(), &status) != 0) return Fail(file_error(errno, "read", path));
  if (!S_ISREG(status.st_mode)) {
    return Fail(Error{Errc::kFile, "read " + path.string() + ": not a regular file", {}});
  }
  if (options.secret && (status.st_mode & (S_IRGRP | S_IROTH)) != 0) {
    return Fail(Error{Errc::kKeyFileMode, path.string() + ": readable by other users",
                      "chmod 600 " + path.string()});
  }
  // The size is only a hint, since the file may grow. The extra byte detects EOF.
  const auto reported_size = static_cast<std::size_t>(std::max<off_t>(status.st_size, 0));
  ByteVector bytes(std::min(reported_size, options.bytes_max) + 1);
  std::size_t size = 0;
  while (size <= options.bytes_max) {
    if (size == bytes.size()) bytes.resize(std::min(2 * size, options.bytes_max + 1));
    const ssize_t bytes_read = ::read(fd.get(), bytes.data() + size, bytes.size() - size);
    if (bytes_read < 0 && errno == EINTR) continue;
    if (bytes_read < 0) return Fail(file_error(errno, "read", path));
    if (bytes_read == 0) break;
    size += static_cast<std::size_t>(bytes_read);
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

Fd open_or_create(const std::filesystem::path& path, int flags, mode_t mode) {
  return Fd(::open(path.c_str(), flags | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, mode));
}

bool is_missing(const std::filesystem::path& path) {
  return ::access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

void wipe_file(const std::filesystem::path& path, std::size_t bytes_max) {
  assert_may_block("wiping a file");
  const Fd fd(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  struct stat status{};
  if (!fd || ::fstat(fd.get(), &status) != 0 || !S_ISREG(status.st_mode)) return;
  write_all(fd.get(), ByteVector(std::min(static_cast<std::size_t>(status.st_size), bytes_max)));
  ::fsync(fd.get());
}

Result<std::filesystem::path, Error> parse_path(const std::string& text) {
  return std::filesystem::path(text);
}

int set_mode(const std::filesystem::path& path, FileMode mode) {
  return ::chmod(path.c_str(), mode) == 0 ? 0 : errno;
}

int rename_file(const std::filesystem::path& from, const std::filesystem::path& to) {
  return ::rename(from.c_str(), to.c_str()) == 0 ? 0 : errno;
}

int remove_file(const std::filesystem::path& path) {
  return ::unlink(path.c_str()) == 0 || errno == ENOENT ? 0 : errno;
}

int create_private_file(const std::filesystem::path& path, ConstBytes bytes) {
  assert_may_block("creating a file");
  const Fd fd(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!fd) return errno;
  int error_number = write_all(fd.get(), bytes);
  if (error_number == 0 && ::fsync(fd.get()) != 0) error_number = errno;
  if (error_number == 0) {
    error_number = sync_directory(path.parent_path(), default_syscalls());
    // The directory may be write-only, or on removable media that cannot sync it.
    if (error_number == 0 || error_number == EACCES || error_number == EINVAL) return 0;
  }
  ::unlink(path.c_str());
  return error_number;
}

int reserve_file(const std::filesystem::path& path, std::size_t bytes) {
  const Fd fd = open_or_create(path, O_RDWR, 0600);
  return fd ? ::posix_fallocate(fd.get(), 0, static_cast<off_t>(bytes)) : errno;
}

Result<LockFile, Error> LockFile::acquire(const std::filesystem::path& path) {
  Fd fd = open_lock(path);
  if (!fd) return Fail(file_error(errno, "lock", path));
  if (::flock(fd.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return Fail(file_error(errno, "lock", path));
    std::array<char, 16> text{};
    const ssize_t bytes_read = ::read(fd.get(), text.data(), text.size() - 1);
    int pid = 0;
    if (bytes_read > 0) std::from_chars(text.data(), text.data() + bytes_read, pid);
    const std::string holder = pid > 0 ? " (pid " + std::to_string(pid) + ")" : "";
    return Fail(
        Error{Errc::kAlreadyRunning, path.string() + ": a node is already running" + holder, {}});
  }
  if (auto written = write_pid(fd, path); !written) return Fail(written.error());
  return LockFile(std::move(fd));
}

void LockFile::unlock() const { ::flock(fd_.get(), LOCK_UN); }

}  // namespace ginnel::io

// Atomic file writes, bounded reads and lock files. All calls block; never use them on a data plane
// thread.
#pragma once
#include <ginnel/error.h>
#include <sys/types.h>

#include <filesystem>

#include "base/bytes.h"
#include "io/fd.h"

namespace ginnel::io {

// The system calls used by write_file(), overridable for fault injection. They follow the usual
// return value and errno conventions.
struct FileSyscalls {
  virtual ~FileSyscalls() = default;
  virtual int make_temporary(char* name) const;
  virtual ssize_t write(int fd, ConstBytes bytes) const;
  virtual int sync(int fd) const;
  virtual int rename(const char* from, const char* to) const;
};
const FileSyscalls& default_syscalls();

struct WriteOptions {
  mode_t mode = 0644;          // not subject to the umask
  bool preserve_mode = false;  // reuse the mode of an existing file
  const FileSyscalls& calls = default_syscalls();
};
// Atomically replaces `path`: write a temporary file, fsync, rename, fsync the directory. As root,
// preserves the owner (a new file gets the directory's), so that one sudo command does not lock the
// user out.
// Errors: kFile, kPermission.
Result<void, Error> write_file(const std::filesystem::path& path, ConstBytes bytes,
                               const WriteOptions& options = {});

struct ReadOptions {
  std::size_t bytes_max = std::size_t{1} << 20;
  bool secret = false;  // reject group- or world-readable files
};
// Errors: kFile (missing, too large, not a regular file), kPermission, kKeyFileMode.
Result<ByteVector, Error> read_file(const std::filesystem::path& path,
                                    const ReadOptions& options = {});

// Like `mkdir -p -m mode`. Leaves an existing directory unchanged. Errors: kFile, kPermission.
Result<void, Error> make_directory(const std::filesystem::path& directory, mode_t mode);
// Opens `path`, creating it if needed with the same ownership as write_file(). On failure, returns
// an invalid Fd and sets errno.
Fd open_or_create(const std::filesystem::path& path, int flags, mode_t mode);

// An RAII flock(2) lock. The kernel releases it on process exit, so it is never stale. The file
// records the holder's pid and is not removed. Works on full and read-only disks.
class LockFile {
 public:
  // Errors: kAlreadyRunning (the message includes the holder's pid), kFile, kPermission.
  static Result<LockFile, Error> acquire(const std::filesystem::path& path);
  int fd() const { return fd_.get(); }
  // Releases the lock early. The descriptor stays open.
  void unlock() const;

 private:
  explicit LockFile(Fd fd) : fd_(std::move(fd)) {}
  Fd fd_;
};

}  // namespace ginnel::io

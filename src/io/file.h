// Atomic file writes, bounded reads and lock files. All calls block; never use them on a data plane
// thread.
#pragma once
#include <ginnel/error.h>

#include <filesystem>

#include "base/bytes.h"
#include "io/fd.h"

namespace ginnel::io {

// POSIX permission bits. On Windows they become an access control list that inherits nothing: the
// user has full access, and everyone may read if the group or others may.
using FileMode = unsigned;

// The system calls used by write_file(), overridable for fault injection. They follow the usual
// return value and errno conventions.
struct FileSyscalls {
  virtual ~FileSyscalls() = default;
  virtual int make_temporary(char* name) const;
  virtual std::ptrdiff_t write(int fd, ConstBytes bytes) const;
  virtual int sync(int fd) const;
  virtual int rename(const char* from, const char* to) const;
};
const FileSyscalls& default_syscalls();

struct WriteOptions {
  FileMode mode = 0644;        // not subject to the umask
  bool preserve_mode = false;  // reuse the mode and owner of an existing file; Linux only
  const FileSyscalls& calls = default_syscalls();
};
// Atomically replaces `path`: write a temporary file, fsync, rename, fsync the directory.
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
Result<void, Error> make_directory(const std::filesystem::path& directory, FileMode mode);
// Opens `path`, creating it if needed. Neither follows a symbolic link nor waits for a FIFO. On
// failure, returns an invalid Fd and sets errno. Linux only.
Fd open_or_create(const std::filesystem::path& path, int flags, FileMode mode);

// Returns false if the file exists or if that cannot be determined.
bool is_missing(const std::filesystem::path& path);
// Overwrites the start of a regular file with zeros. Best effort: copy-on-write file systems may
// retain the old content.
void wipe_file(const std::filesystem::path& path, std::size_t bytes_max);
// Converts an application's path. Errors: kUsage (on Windows, it is not UTF-8).
Result<std::filesystem::path, Error> parse_path(const std::string& text);

// These return 0 or an errno value.
int set_mode(const std::filesystem::path& path, FileMode mode);
// Atomically replaces `to`.
int rename_file(const std::filesystem::path& from, const std::filesystem::path& to);
// Succeeds if the file is missing.
int remove_file(const std::filesystem::path& path);
// Durably creates a file with mode 0600, or leaves none. Never replaces one (EEXIST).
int create_private_file(const std::filesystem::path& path, ConstBytes bytes);
// Allocates the first `bytes` of a file, which is created with mode 0600 if necessary.
int reserve_file(const std::filesystem::path& path, std::size_t bytes);

// An RAII file lock. The kernel releases it on process exit, so it is never stale. The file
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

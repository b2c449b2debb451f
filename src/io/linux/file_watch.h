// Uses inotify to detect when a file is written, replaced or removed. The file may be missing, a
// symlink or a bind mount. Not thread-safe.
#pragma once
#include <ginnel/error.h>

#include <filesystem>
#include <memory>

#include "io/fd.h"

namespace ginnel::io {

class FileWatch {
 public:
  // Errors: kInternal (inotify limit reached, or the directory does not exist).
  static Result<std::unique_ptr<FileWatch>, Error> open(const std::filesystem::path& path);
  FileWatch(const FileWatch&) = delete;

  // Returns true if the file may have changed since the last call. Never blocks.
  bool poll_changed();
  int fd() const { return fd_.get(); }

 private:
  FileWatch(Fd fd, std::filesystem::path path) : fd_(std::move(fd)), path_(std::move(path)) {}
  void watch_file();

  Fd fd_;
  std::filesystem::path path_;
  int directory_watch_ = -1;
};

}  // namespace ginnel::io

// The path of an outbox in a directory that is removed afterwards.
#pragma once
#include <cstdlib>
#include <filesystem>

#include "base/assert.h"

namespace ginnel::outbox {

class TemporaryFile {
 public:
  // Prefers memory, because the tests make thousands of commits.
  TemporaryFile() {
    for (const std::string parent : {"/dev/shm", "/tmp"}) {
      directory_ = parent + "/ginnel-outbox-XXXXXX";
      if (::mkdtemp(directory_.data())) break;
    }
    GINNEL_ASSERT(std::filesystem::exists(directory_));
  }
  TemporaryFile(const TemporaryFile&) = delete;
  ~TemporaryFile() { std::filesystem::remove_all(directory_); }

  std::string path() const { return directory_ + "/outbox.db"; }

 private:
  std::string directory_;
};

}  // namespace ginnel::outbox

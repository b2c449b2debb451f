// The path of an outbox in a directory that is removed afterwards.
#pragma once
#include "io/testing/temporary_directory.h"

namespace ginnel::outbox {

class TemporaryFile {
 public:
  std::string path() const { return (directory_.path() / "outbox.db").string(); }

 private:
  // Prefers memory, because the tests make thousands of commits.
  io::TemporaryDirectory directory_{
      std::filesystem::exists("/dev/shm") ? "/dev/shm" : std::filesystem::temp_directory_path()};
};

}  // namespace ginnel::outbox

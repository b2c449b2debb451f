// Stream buffers for stdin and stdout that report errno. std::cin treats a read error as EOF, and
// std::cout discards the cause of a failed write.
#pragma once
#include <array>
#include <sstream>

#include "io/system_error.h"

namespace ginnel::cli {

// Opens /dev/null for any closed descriptor 0, 1 or 2, so that a later file or socket cannot take
// its number. Reads from such a stdin and writes to such a stdout still fail. Call first in main().
void open_missing_descriptors();

// Thrown when reading stdin fails, with EINTR after Ctrl-C.
struct InputError {
  int error_number = 0;
};

class InputBuffer : public std::streambuf {
 public:
  explicit InputBuffer(int fd) : fd_(fd) {}

 protected:
  int_type underflow() override;

 private:
  const int fd_;
  std::array<char, 64 * 1024> bytes_;
};

class OutputBuffer : public std::streambuf {
 public:
  explicit OutputBuffer(int fd);
  // Flushes and closes the descriptor, since some filesystems report errors only on close. Returns
  // the errno of the first failure, or 0.
  int finish();

 protected:
  int_type overflow(int_type next) override;
  int sync() override;

 private:
  const int fd_;
  int error_ = 0;
  std::array<char, 64 * 1024> bytes_;
};

// Diagnostics of a server, which must keep serving when nobody reads them. Each flush writes one
// message, or drops it if the write would block. O_NONBLOCK would also affect other processes.
class LossyOutputBuffer : public std::stringbuf {
 public:
  explicit LossyOutputBuffer(int fd) : fd_(fd) {}

  // The next flush that succeeds reports their number, even without a new message.
  bool has_unreported_drops() const { return dropped_ > 0; }

 protected:
  int sync() override;

 private:
  const int fd_;
  std::size_t dropped_ = 0;
};

}  // namespace ginnel::cli

// A move-only RAII owner of a descriptor. On Windows, that is a socket or a file handle, both of
// which have 32 significant bits.
#pragma once
#include <utility>

namespace ginnel::io {

// Async-signal-safe.
void close_descriptor(int fd);
// Returns true if a newly opened `fd` shows that three quarters of the process's limit are in use.
bool is_near_descriptor_limit(int fd);

class Fd {
 public:
  Fd() = default;
  explicit Fd(int fd) : fd_(fd) {}
  Fd(Fd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Fd& operator=(Fd&& other) noexcept {
    if (this != &other) {
      close();
      fd_ = std::exchange(other.fd_, -1);
    }
    return *this;
  }
  ~Fd() { close(); }

  int get() const { return fd_; }
  explicit operator bool() const { return fd_ >= 0; }
  // Transfers ownership to the caller.
  int release() { return std::exchange(fd_, -1); }
  void close() {
    if (fd_ >= 0) close_descriptor(std::exchange(fd_, -1));
  }

 private:
  int fd_ = -1;
};

}  // namespace ginnel::io

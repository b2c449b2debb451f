#include "cli/standard_streams.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>

namespace ginnel::cli {

void open_missing_descriptors() {
  // Open the descriptors in ascending order, because open(2) returns the lowest free number.
  constexpr std::array<int, 3> kModes = {O_WRONLY, O_RDONLY, O_RDWR};
  for (int fd = 0; fd < 3; ++fd) {
    const bool missing = ::fcntl(fd, F_GETFD) < 0 && errno == EBADF;
    if (missing) (void)::open("/dev/null", kModes[static_cast<std::size_t>(fd)]);
  }
}

InputBuffer::int_type InputBuffer::underflow() {
  while (true) {
    const ssize_t size = ::read(fd_, bytes_.data(), bytes_.size());
    if (size == 0) return traits_type::eof();
    if (size > 0) {
      setg(bytes_.data(), bytes_.data(), bytes_.data() + size);
      return traits_type::to_int_type(bytes_[0]);
    }
    if (errno != EAGAIN) throw InputError{errno};
    pollfd ready{fd_, POLLIN, 0};  // another program made it non-blocking
    if (::poll(&ready, 1, -1) < 0) throw InputError{errno};
  }
}

OutputBuffer::OutputBuffer(int fd) : fd_(fd) { setp(bytes_.data(), bytes_.data() + bytes_.size()); }

OutputBuffer::int_type OutputBuffer::overflow(int_type next) {
  if (sync() != 0) return traits_type::eof();
  if (traits_type::eq_int_type(next, traits_type::eof())) return traits_type::not_eof(next);
  return sputc(traits_type::to_char_type(next));
}

int OutputBuffer::sync() {
  const char* next = pbase();
  while (next < pptr() && error_ == 0) {
    const ssize_t size = ::write(fd_, next, static_cast<std::size_t>(pptr() - next));
    if (size >= 0) {
      next += size;
    } else if (errno == EAGAIN) {
      pollfd ready{fd_, POLLOUT, 0};
      (void)::poll(&ready, 1, -1);
    } else if (errno != EINTR) {
      error_ = errno;
    }
  }
  setp(bytes_.data(), bytes_.data() + bytes_.size());
  return error_ == 0 ? 0 : -1;
}

int OutputBuffer::finish() {
  (void)sync();
  if (::close(fd_) != 0 && error_ == 0) error_ = errno;
  return error_;
}

int LossyOutputBuffer::sync() {
  std::string text = str();
  str({});
  const std::size_t messages = text.empty() ? 0 : 1;
  if (dropped_ > 0) text.insert(0, "ginnel: messages dropped: " + std::to_string(dropped_) + "\n");
  pollfd ready{fd_, POLLOUT, 0};  // a writable pipe has space for PIPE_BUF bytes
  const bool is_written =
      ::poll(&ready, 1, 0) == 1 && ready.revents == POLLOUT &&
      ::write(fd_, text.data(), std::min<std::size_t>(text.size(), PIPE_BUF)) >= 0;
  dropped_ = is_written ? 0 : dropped_ + messages;
  return 0;
}

}  // namespace ginnel::cli

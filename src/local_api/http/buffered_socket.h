// A stream socket with input and output buffers. It never blocks. The owner bounds the buffers.
#pragma once
#include <algorithm>
#include <cerrno>

#include "base/bytes.h"
#include "io/fd.h"
#include "io/linux/local_socket.h"

namespace ginnel::local_api {

class BufferedSocket {
 public:
  explicit BufferedSocket(io::Fd fd) : fd_(std::move(fd)) {}
  int fd() const { return fd_.get(); }

  // Reads once. Returns false if the connection has ended.
  bool receive() {
    if (input_.size() < received_ + kReadBytes / 2) input_.resize(received_ + kReadBytes);
    const std::ptrdiff_t size = io::receive_some(fd(), Bytes(input_).subspan(received_));
    if (size > 0) received_ += static_cast<std::size_t>(size);
    return size > 0 || (size < 0 && is_transient());
  }
  ConstBytes input() const { return ConstBytes(input_).first(received_); }
  // Discards all input except for its suffix `rest`.
  void keep_input(ConstBytes rest) {
    if (rest.size() == received_) return;
    std::ranges::copy(rest, input_.begin());
    received_ = rest.size();
    if (received_ == 0 && input_.capacity() > kIdleBytesMax) input_ = ByteVector();
  }

  // Append to this, then call send().
  ByteVector& output() { return output_; }
  std::size_t unsent() const { return output_.size() - sent_; }
  // Writes as much as possible. Returns false if the connection has ended.
  bool send() {
    if (unsent() == 0) return true;
    const std::ptrdiff_t size = io::send_some(fd(), ConstBytes(output_).subspan(sent_));
    if (size < 0) return is_transient();
    sent_ += static_cast<std::size_t>(size);
    if (sent_ < unsent()) return true;  // moving the rest is not yet worthwhile
    output_.erase(output_.begin(),
                  output_.begin() + static_cast<std::ptrdiff_t>(std::exchange(sent_, 0)));
    if (output_.empty() && output_.capacity() > kIdleBytesMax) output_ = ByteVector();
    return true;
  }

 private:
  static constexpr std::size_t kReadBytes = std::size_t{256} << 10;
  static constexpr std::size_t kIdleBytesMax = std::size_t{8} << 20;
  static bool is_transient() { return errno == EAGAIN || errno == EINTR; }

  io::Fd fd_;
  ByteVector input_;
  std::size_t received_ = 0;
  ByteVector output_;
  std::size_t sent_ = 0;
};

}  // namespace ginnel::local_api

#include "cli/commands/nc.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/reader.h"
#include "cli/daemon.h"
#include "io/system_error.h"
#include "local_api/http/client.h"

namespace ginnel::cli {
namespace {

// Removes the length prefixes from the output of /v1/connect.
class FrameReader {
 public:
  // Like read(2), but fails with ECONNRESET if the socket closes before the last, empty frame.
  ssize_t read(int socket, Bytes out) {
    const bool is_prefix = remaining_ == 0;
    const Bytes into = is_prefix ? Bytes(prefix_).subspan(prefix_size_)
                                 : out.first(std::min(out.size(), remaining_));
    const ssize_t result = ::read(socket, into.data(), into.size());
    if (result == 0) errno = ECONNRESET;
    if (result <= 0) return -1;
    if (!is_prefix) {
      remaining_ -= static_cast<std::size_t>(result);
      return result;
    }
    prefix_size_ += static_cast<std::size_t>(result);
    if (prefix_size_ == prefix_.size()) {
      prefix_size_ = 0;
      remaining_ = Reader(prefix_).u32be();
      if (remaining_ == 0) return 0;
    }
    errno = EAGAIN;
    return -1;
  }

 private:
  std::array<std::byte, 4> prefix_{};
  std::size_t prefix_size_ = 0;
  std::size_t remaining_ = 0;  // bytes of the current frame
};

// Copies from one descriptor to another. The standard streams are shared with other processes, so
// they stay in blocking mode.
class DescriptorCopy {
 public:
  DescriptorCopy(int source, int target, FrameReader* frames = nullptr)
      : source_(source), target_(target), frames_(frames) {}

  pollfd awaited() const {
    if (has_ended_) return {-1, 0, 0};
    return pending_.empty() ? pollfd{source_, POLLIN, 0} : pollfd{target_, POLLOUT, 0};
  }
  // Call when awaited() is ready. Returns false and sets errno on failure.
  bool step() {
    const bool is_reading = pending_.empty();
    // A writable pipe accepts PIPE_BUF bytes without blocking.
    const ssize_t result = is_reading ? read()
                                      : ::write(target_, pending_.data(),
                                                std::min<std::size_t>(pending_.size(), PIPE_BUF));
    if (result < 0 && (errno == EINTR || errno == EAGAIN)) return true;
    has_ended_ = result <= 0;
    if (has_ended_) return result == 0;
    const auto size = static_cast<std::size_t>(result);
    pending_ = is_reading ? ConstBytes(buffer_).first(size) : pending_.subspan(size);
    return true;
  }
  bool has_ended() const { return has_ended_; }

 private:
  ssize_t read() {
    return frames_ ? frames_->read(source_, buffer_)
                   : ::read(source_, buffer_.data(), buffer_.size());
  }

  const int source_, target_;
  FrameReader* const frames_;  // null if the source is not framed
  ByteVector buffer_ = ByteVector(64 << 10);
  ConstBytes pending_;  // within buffer_
  bool has_ended_ = false;
};

Error netcat_error(int error_number) {
  return {Errc::kClosed, "nc: the transfer is incomplete: " + io::errno_text(error_number), ""};
}

// Such an input is usually the output too, so only exiting can signal the end of the output.
bool is_stdin_bidirectional() {
  struct stat input{};
  return ::isatty(STDIN_FILENO) || (::fstat(STDIN_FILENO, &input) == 0 && S_ISSOCK(input.st_mode));
}

// A server that has stopped sending may still be receiving.
Outcome finish_netcat_upload(const Context& context, DescriptorCopy& upload, int socket) {
  // ssh waits for the end of the output before it closes the input.
  const io::Fd null_device(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  ::dup2(null_device.get(), STDOUT_FILENO);
  while (!upload.has_ended()) {
    pollfd ready[] = {upload.awaited(), {socket, 0, 0}, {context.interrupt_fd, POLLIN, 0}};
    ::poll(ready, std::size(ready), -1);
    if (ready[2].revents != 0) return kExitInterrupted;
    if (ready[0].revents != 0) {
      if (!upload.step()) return Fail(netcat_error(errno));
    } else if (ready[1].revents != 0) {
      return Fail(netcat_error(ECONNRESET));
    }
  }
  return 0;
}

// Like OpenBSD's `nc -N`, passes on the end of the input.
Outcome relay_standard_streams(const Context& context, int socket) {
  FrameReader frames;
  DescriptorCopy upload(STDIN_FILENO, socket), download(socket, STDOUT_FILENO, &frames);
  int upload_error = 0;
  while (!download.has_ended()) {
    pollfd ready[] = {upload.awaited(), download.awaited(), {context.interrupt_fd, POLLIN, 0}};
    ::poll(ready, std::size(ready), -1);
    if (ready[2].revents != 0) return kExitInterrupted;
    if (ready[0].revents != 0) {
      if (!upload.step()) upload_error = errno;
      if (upload.has_ended()) ::shutdown(socket, SHUT_WR);
    }
    if (ready[1].revents != 0 && !download.step())
      return errno == EPIPE ? Outcome(kExitBrokenPipe) : Fail(netcat_error(errno));
  }
  if (!upload.has_ended() && !is_stdin_bidirectional())
    return finish_netcat_upload(context, upload, socket);
  return upload_error == 0 ? Outcome(0) : Fail(netcat_error(upload_error));
}

}  // namespace

Outcome run_netcat(Context& context, const Arguments& arguments, const std::string& host,
                   std::uint16_t port) {
  const auto socket = retry_if_unknown_peer(context, arguments, [&]() -> Result<io::Fd, Error> {
    auto client = local_api::Client::connect(control_socket_path(context, arguments));
    if (!client) return Fail(client.error());
    client->set_interrupt_fd(context.interrupt_fd);
    return client->upgrade(post_request("/v1/connect", doc::ConnectRequest{host, port}));
  });
  if (!socket) return Fail(socket.error());
  return relay_standard_streams(context, socket->get());
}

}  // namespace ginnel::cli

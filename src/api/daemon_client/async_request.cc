#include "api/daemon_client/async_request.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "io/clock.h"

namespace ginnel::api {
namespace {

bool wait_for(int fd, short events, Instant deadline) {
  for (;;) {
    const auto remaining_ms =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - io::now()).count();
    pollfd pfd{fd, events, 0};
    const int ready = ::poll(&pfd, 1, static_cast<int>(std::max<std::int64_t>(remaining_ms, 0)));
    if (ready > 0) return true;
    if (remaining_ms <= 0) return false;
  }
}

}  // namespace

Result<AsyncRequest, Error> AsyncRequest::send(const std::filesystem::path& socket,
                                               const local_api::HttpRequest& query) {
  auto fd = local_api::connect_to_daemon(socket, SOCK_STREAM);
  if (!fd) return Fail(fd.error());
  AsyncRequest out(*std::move(fd));
  const std::string text = local_api::format_request(query);
  const Instant deadline = io::now() + kSendTimeout;
  for (std::string_view rest = text; !rest.empty();) {
    const ssize_t sent = ::send(out.fd(), rest.data(), rest.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent > 0) {
      rest.remove_prefix(static_cast<std::size_t>(sent));
    } else if (errno == EAGAIN && !wait_for(out.fd(), POLLOUT, deadline)) {
      return Fail(Error{Errc::kTimeout, "the daemon is not accepting requests", "ginnel status"});
    } else if (errno != EAGAIN && errno != EINTR) {
      break;  // rejected; the response has the reason
    }
  }
  return out;
}

void AsyncRequest::wait_for_headers(Nanoseconds timeout) {
  const Instant deadline = io::now() + timeout;
  while (!has_started() && !error() && !disconnected_ && wait_for(fd(), POLLIN, deadline))
    receive();
}

void AsyncRequest::receive() {
  char bytes[65536];
  const ssize_t size = recv(fd(), bytes, sizeof bytes, MSG_DONTWAIT);
  if (size > 0) reader_.feed({bytes, static_cast<std::size_t>(size)});
  disconnected_ = size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR);
}

std::optional<std::string> AsyncRequest::next() {
  auto text = reader_.next();
  if (!text && !error_) error_ = reader_.error();
  const bool ended = disconnected_ || reader_.is_complete();
  if (!text && !error_ && ended)
    error_ = {Errc::kNotRunning, "lost connection to the daemon", "ginnel up"};
  return text;
}

}  // namespace ginnel::api

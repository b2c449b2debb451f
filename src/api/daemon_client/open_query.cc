#include "api/daemon_client/open_query.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "io/clock.h"

namespace ginnel::runtime {
namespace {

bool wait_for(int fd, short events, Instant end) {
  for (;;) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(end - io::now()).count();
    pollfd wait{fd, events, 0};
    const int ready = ::poll(&wait, 1, static_cast<int>(std::max<std::int64_t>(left, 0)));
    if (ready > 0) return true;
    if (left <= 0) return false;
  }
}

}  // namespace

Result<OpenQuery, Error> OpenQuery::send(const std::filesystem::path& socket,
                                         const control_api::Query& query) {
  auto fd = control_api::connect_to_daemon(socket, SOCK_STREAM);
  if (!fd) return Fail(fd.error());
  OpenQuery out(*std::move(fd));
  const std::string text = control_api::request_text(query);
  const Instant end = io::now() + kSendTime;
  for (std::string_view rest = text; !rest.empty();) {
    const ssize_t sent = ::send(out.fd(), rest.data(), rest.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent > 0) {
      rest.remove_prefix(static_cast<std::size_t>(sent));
    } else if (errno == EAGAIN && !wait_for(out.fd(), POLLOUT, end)) {
      return Fail(Error{Errc::kTimeout, "the daemon takes no requests", "ginnel status"});
    } else if (errno != EAGAIN && errno != EINTR) {
      break;  // the daemon refused the request; its answer says why
    }
  }
  return out;
}

void OpenQuery::await_begin(Nanoseconds limit) {
  const Instant end = io::now() + limit;
  while (!has_begun() && !error() && !gone_ && wait_for(fd(), POLLIN, end)) receive();
}

void OpenQuery::receive() {
  char bytes[65536];
  const ssize_t size = recv(fd(), bytes, sizeof bytes, MSG_DONTWAIT);
  if (size > 0) reader_.feed({bytes, static_cast<std::size_t>(size)});
  gone_ = size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR);
}

std::optional<std::string> OpenQuery::next() {
  auto text = reader_.next();
  if (!text && !error_) error_ = reader_.error();
  const bool ended = gone_ || reader_.is_over();
  if (!text && !error_ && ended) error_ = {Errc::kNotRunning, "the daemon went away", "ginnel up"};
  return text;
}

void OpenQuery::taken() const {
  // If this socket is full, the daemon has stopped reading. The stream then reports the error.
  [[maybe_unused]] const ssize_t sent = ::send(fd(), "\n", 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

}  // namespace ginnel::runtime

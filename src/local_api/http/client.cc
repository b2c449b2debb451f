#include "local_api/http/client.h"

#include <ginnel/remedy.h>

#include <array>
#include <cerrno>
#include <utility>

#include "base/problem_ids.h"
#include "io/system_error.h"

namespace ginnel::local_api {
namespace {

Error not_running(const std::string& socket_path) {
  return {Errc::kNotRunning, socket_path + ": no daemon is running", Remedy::kStartDaemon};
}
Error connection_lost() {
  return {Errc::kNotRunning, "lost connection to the daemon", Remedy::kStartDaemon};
}

Error connect_error(const std::filesystem::path& path, int error_number) {
  if (error_number == EMFILE || error_number == ENFILE || error_number == ENOMEM)
    return io::system_error(error_number, Errc::kFile, "socket");
  if (error_number != EACCES && error_number != EPERM) return not_running(path.string());
  std::error_code ignored;
  if (!std::filesystem::exists(path, ignored)) {
    return {Errc::kPermission,
            path.string() + ": cannot access the directory to check whether a node is running",
            hints::kRunAsOwner};
  }
  return {Errc::kPermission, path.string() + ": permission denied",
          "use sudo, or join the group named in control.read_group, app_group or admin_group"};
}

}  // namespace

Result<io::Fd, Error> connect_to_daemon(const std::filesystem::path& path, io::ConnectMode mode) {
  if (io::Fd fd = io::connect_local(path, mode)) return fd;
  return Fail(connect_error(path, errno));
}

Result<Client, Error> Client::connect(const std::filesystem::path& path) {
  auto fd = connect_to_daemon(path, io::ConnectMode::kBlocking);
  if (!fd) return Fail(fd.error());
  return Client(*std::move(fd));
}

Result<std::string, Error> Client::call(const HttpRequest& request) {
  if (auto sent = send(request); !sent) return Fail(sent.error());
  std::string out;
  for (;;) {
    auto text = next();
    if (!text) return Fail(text.error());
    if (!*text) return out;
    out += **text;
  }
}

Result<void, Error> Client::stream(const HttpRequest& request,
                                   const std::function<bool(std::string_view)>& on_line,
                                   const std::function<void()>& on_open) {
  if (auto sent = send(request); !sent) return sent;
  if (auto started = wait_for_headers(); !started) return started;
  if (on_open) on_open();
  for (;;) {
    const auto text = next();
    if (!text) return Fail(text.error());
    if (!*text) return {};
    const std::string_view line = std::string_view(**text).substr(0, (*text)->find('\n'));
    if (!line.empty() && !on_line(line)) return {};
  }
}

Result<io::Fd, Error> Client::upgrade(const HttpRequest& request) {
  if (auto sent = send(request); !sent) return Fail(sent.error());
  std::string text;
  while (!text.ends_with("\r\n\r\n") && text.size() < http::kHeadBytesMax) {
    if (auto ready = wait({.read = true}); !ready) return Fail(ready.error());
    std::byte byte{};  // one at a time, because the new protocol's data may follow immediately
    if (io::receive_some(fd_.get(), {&byte, 1}) != 1) return Fail(connection_lost());
    text += static_cast<char>(byte);
  }
  if (const auto head = http::parse_response_head(text); head && head->status == 101)
    return std::move(fd_);
  reader_.feed(text);
  if (const auto body = next(); !body) return Fail(body.error());
  return Fail(
      Error{Errc::kVersion, "the daemon did not upgrade the connection", hints::kCompareVersions});
}

io::Fd Client::daemon_pidfd() const { return io::peer_pidfd(fd_.get()); }

Result<void, Error> Client::send(const HttpRequest& request) {
  reader_.reset();
  const std::string text = format_request(request, static_cast<bool>(note_handler_));
  for (std::string_view rest = text; !rest.empty();) {
    const std::ptrdiff_t sent = io::send_some(fd_.get(), bytes_of(rest));
    if (sent > 0) {
      rest.remove_prefix(static_cast<std::size_t>(sent));
    } else if (errno == EAGAIN) {
      if (auto ready = wait({.write = true}); !ready) return ready;
    } else if (errno == EPIPE) {
      return {};  // rejected; the response has the reason
    } else if (errno != EINTR) {
      return Fail(connection_lost());
    }
  }
  return {};
}

Result<void, Error> Client::wait(io::Interest interest) {
  const auto forever = std::chrono::hours(24 * 365);
  const auto deadline =
      std::chrono::steady_clock::now() +
      (timeout_ ? std::min<std::chrono::nanoseconds>(*timeout_, forever) : forever);
  while (true) {
    const auto ready =
        io::wait_for_any({{interrupt_fd_, {.read = true}}, {output_fd_}, {fd_.get(), interest}},
                         deadline - std::chrono::steady_clock::now());
    if (ready == interrupt_fd_) return Fail(Error{Errc::kCancelled, "interrupted", ""});
    if (ready == output_fd_) return Fail(Error{Errc::kCancelled, "output was closed", ""});
    if (ready) return {};
    if (std::chrono::steady_clock::now() >= deadline)
      return Fail(Error{Errc::kTimeout, "timed out waiting for the daemon", hints::kShowStatus});
  }
}

Result<void, Error> Client::receive() {
  if (auto ready = wait({.read = true}); !ready) return ready;
  std::array<std::byte, 65536> bytes;
  const std::ptrdiff_t size = io::receive_some(fd_.get(), bytes);
  if (size <= 0) return Fail(connection_lost());
  reader_.feed(as_string_view(ConstBytes(bytes).first(static_cast<std::size_t>(size))));
  return {};
}

void Client::dispatch_notes() {
  for (const std::string& note : reader_.take_notes()) {
    if (note_handler_) note_handler_(note);
  }
  const std::size_t missed = reader_.take_missed();
  if (missed > 0 && missed_handler_) missed_handler_(missed);
}

Result<void, Error> Client::wait_for_headers() {
  while (!reader_.has_started()) {
    dispatch_notes();
    (void)reader_.next();  // parses an error response
    if (reader_.error()) return Fail(*reader_.error());
    if (auto received = receive(); !received) return received;
  }
  dispatch_notes();
  return {};
}

Result<std::optional<std::string>, Error> Client::next() {
  for (;;) {
    auto text = reader_.next();
    dispatch_notes();
    if (reader_.error()) return Fail(*reader_.error());
    if (text || reader_.is_complete()) return text;
    if (auto received = receive(); !received) return Fail(received.error());
  }
}

}  // namespace ginnel::local_api

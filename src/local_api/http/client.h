// The blocking local API client used by the CLI. Sends one request at a time; not thread-safe.
//
//   auto client = Client::connect(paths.socket).value();
//   auto status = client.call({"GET", "/v1/status"});
//   client.stream({"POST", "/v1/log", body}, [](std::string_view line) { return true; });
//
// Error responses are returned as the daemon's original Error.
#pragma once
#include <ginnel/error.h>

#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "io/fd.h"
#include "io/linux/local_socket.h"
#include "local_api/http/http_client.h"

namespace ginnel::local_api {

// Connects to a daemon's Unix socket. Errors: kNotRunning,
// kPermission, kFile (out of file descriptors).
Result<io::Fd, Error> connect_to_daemon(const std::filesystem::path& path, io::ConnectMode mode);

class Client {
 public:
  // Errors: see connect_to_daemon().
  static Result<Client, Error> connect(const std::filesystem::path& path);

  // There is no timeout by default, since the daemon enforces its own.
  void set_timeout(std::optional<std::chrono::nanoseconds> timeout) { timeout_ = timeout; }
  // Waits fail with kCancelled once `fd` is readable. Used for Ctrl-C.
  void set_interrupt_fd(int fd) { interrupt_fd_ = fd; }
  // Waits fail with kCancelled once the reader of `fd` closes it. Only for calls without side
  // effects.
  void set_output_fd(int fd) { output_fd_ = fd; }

  // Requests progress notes, which precede the response.
  void on_note(std::function<void(std::string_view)> handler) {
    note_handler_ = std::move(handler);
  }
  // Reports the number of lines dropped at the current position of a stream.
  void on_missed(std::function<void(std::size_t)> handler) { missed_handler_ = std::move(handler); }

  // Returns the response body. Errors: those returned by the daemon, kNotRunning, kTimeout,
  // kCancelled.
  Result<std::string, Error> call(const HttpRequest& request);

  // Calls `on_open` when the response starts, then `on_line` for each line (without the newline)
  // until it returns false or the stream ends. The connection cannot be reused. Errors: see call().
  Result<void, Error> stream(const HttpRequest& request,
                             const std::function<bool(std::string_view)>& on_line,
                             const std::function<void()>& on_open = {});

  // Sends a request that switches protocols, and returns the socket, positioned after the response
  // head. Errors: see call().
  Result<io::Fd, Error> upgrade(const HttpRequest& request);

  // Returns a pidfd that becomes readable when the daemon exits. Empty if the daemon is in another
  // PID namespace or in this process.
  io::Fd daemon_pidfd() const;

 private:
  explicit Client(io::Fd fd) : fd_(std::move(fd)) {}
  Result<void, Error> send(const HttpRequest& request);
  Result<void, Error> wait_for_headers();
  // Returns the next part of the body, or nullopt at its end.
  Result<std::optional<std::string>, Error> next();
  Result<void, Error> receive();
  Result<void, Error> wait(io::Interest interest);
  void dispatch_notes();

  io::Fd fd_;
  int interrupt_fd_ = -1;
  int output_fd_ = -1;
  std::optional<std::chrono::nanoseconds> timeout_;
  std::function<void(std::string_view)> note_handler_;
  std::function<void(std::size_t)> missed_handler_;
  ResponseReader reader_;
};

}  // namespace ginnel::local_api

// An in-flight local API request whose response is read without blocking.
//
//   auto request = AsyncRequest::send(socket, {"POST", "/v1/events", body});
//   // Whenever request->fd() is readable:
//   request->receive();
//   while (auto line = request->next()) handle(*line);
//   if (request->error()) ...  // finished
//
// Not thread-safe. The CLI uses the blocking Client instead.
#pragma once
#include <ginnel/error.h>

#include <filesystem>
#include <optional>
#include <string>

#include "base/instant.h"
#include "io/fd.h"
#include "runtime/local_api/client.h"

namespace ginnel::api {

class AsyncRequest {
 public:
  static constexpr Nanoseconds kSendTimeout = 20s;

  // Blocks only while writing a large request. Errors: kNotRunning, kPermission, kTimeout.
  static Result<AsyncRequest, Error> send(const std::filesystem::path& socket,
                                          const local_api::HttpRequest& query);

  int fd() const { return fd_.get(); }
  // Waits for the response to start, at which point a subscription is active.
  void wait_for_headers(Nanoseconds timeout);
  // Reads up to 64 KiB of available data.
  void receive();
  // Returns true once the daemon has started a successful response.
  bool has_started() { return reader_.has_started(); }
  // Returns the next streamed line or the complete body, or nullopt if it is incomplete or error()
  // is set.
  std::optional<std::string> next();
  // The daemon's error response, or kNotRunning if it exited or ended the stream.
  const std::optional<Error>& error() const { return error_; }
  // Returns and resets the number of lines dropped before the last one returned by next().
  std::size_t take_missed() { return reader_.take_missed(); }

 private:
  explicit AsyncRequest(io::Fd fd) : fd_(std::move(fd)) {}

  io::Fd fd_;
  local_api::ResponseReader reader_;
  std::optional<Error> error_;
  bool disconnected_ = false;
};

}  // namespace ginnel::api

// Makes synchronous local API calls on behalf of a daemon client. Thread-safe.
//
// Each call uses a new connection, so there are no stale connections and no retries that could
// execute twice. call() is serialized to bound the number of connections.
#pragma once
#include <ginnel/error.h>

#include <atomic>
#include <filesystem>
#include <mutex>

#include "base/instant.h"
#include "io/fork_guard.h"
#include "runtime/local_api/client.h"

namespace ginnel::api {

class RpcClient {
 public:
  static constexpr Nanoseconds kResponseTimeout = 20s;

  explicit RpcClient(std::filesystem::path socket) : socket_(std::move(socket)) {}

  // Returns the response body.
  // Errors: those returned by the daemon, kNotRunning, kPermission, kTimeout, kClosed.
  Result<std::string, Error> call(const local_api::HttpRequest& query);
  // Like call(), but not serialized and with a custom timeout.
  Result<std::string, Error> call_unordered(const local_api::HttpRequest& query,
                                            Nanoseconds timeout) const;

  const std::filesystem::path& socket() const { return socket_; }

  // Also true in a forked child.
  bool is_closed() const { return closed_.load(); }
  static Error closed() { return {Errc::kClosed, "the node was closed", ""}; }
  void close() { closed_.store(true); }

 private:
  const std::filesystem::path socket_;
  std::mutex call_mutex_;  // held during call()
  std::atomic<bool> closed_{false};
  // Closes the client in a forked child.
  const io::ForkGuard guard_{[this] { closed_.store(true); }};
};

}  // namespace ginnel::api

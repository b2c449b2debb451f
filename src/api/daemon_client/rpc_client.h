// Makes local API calls on behalf of a daemon client, without blocking. I/O thread only.
//
// Each call uses a new connection, so there are no stale connections and no retries that could
// execute twice.
#pragma once
#include <filesystem>

#include "api/completion.h"
#include "io/event_loop.h"
#include "local_api/http/buffered_socket.h"
#include "local_api/http/http_client.h"

namespace ginnel::api {

class RpcClient {
 public:
  // Longer than any call takes, including a wait for the hubs.
  static constexpr Nanoseconds kResponseTimeout = 20s;
  static constexpr Nanoseconds kAdminTimeout = 60s;
  // Further calls wait for a connection, since the daemon has a limit for all of its clients.
  static constexpr std::size_t kConnectionsMax = 16;
  // Further calls fail with kLimit.
  static constexpr std::size_t kCallsMax = 4096;

  RpcClient(io::EventLoop& events, std::filesystem::path socket)
      : events_(events), socket_(std::move(socket)) {}
  // Drops the pending calls.
  ~RpcClient();
  RpcClient(const RpcClient&) = delete;

  // `done` receives the response body. Errors: the daemon's, kNotRunning, kPermission, kTimeout.
  void start(const local_api::HttpRequest& request, Nanoseconds timeout,
             ResultCallback<std::string> done, const CancelToken& token);
  // Any thread may call this. It stays false if a call's `done` starts the next one.
  bool is_idle() const { return is_idle_; }

 private:
  struct Call {
    std::string request;
    ResultCallback<std::string> done;
    io::Alarm timeout;
    std::optional<local_api::BufferedSocket> socket = {};
    local_api::ResponseReader reader = {};
    std::string body = {};
  };

  void connect_waiting();
  Result<void, Error> connect(std::uint64_t id, Call& call);
  void handle(std::uint64_t id, io::Ready ready);
  void release(Call& call);
  void finish(std::uint64_t id, Result<std::string, Error> result);

  io::EventLoop& events_;
  const std::filesystem::path socket_;
  std::map<std::uint64_t, Call> calls_;
  std::uint64_t last_id_ = 0;
  std::uint64_t last_connected_ = 0;  // later calls are waiting
  std::size_t connections_ = 0;
  std::atomic<bool> is_idle_{true};
  const std::shared_ptr<int> alive_ = std::make_shared<int>();  // a cancellation may come later
  const io::Alarm connect_alarm_ = events_.add_alarm([this] { connect_waiting(); });
};

}  // namespace ginnel::api

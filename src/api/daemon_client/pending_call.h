// An asynchronous request to the daemon with one response and a timeout. Runs on the loop thread.
#pragma once
#include <nlohmann/json.hpp>

#include "api/daemon_client/async_request.h"
#include "api/daemon_client/client_loop.h"

namespace ginnel::api {

class PendingCall : public std::enable_shared_from_this<PendingCall> {
 public:
  using Callback = std::function<void(Result<nlohmann::json, Error>)>;

  // `done` is called once, on the I/O thread.
  PendingCall(ClientLoop::Inner& loop, Callback done) : loop_(loop), done_(std::move(done)) {}

  // A send error is reported on the next loop iteration.
  void start(Result<AsyncRequest, Error> query, Nanoseconds timeout);
  // Calls `done`. Subsequent calls are ignored.
  void complete(Result<nlohmann::json, Error> response);

 private:
  void receive();

  ClientLoop::Inner& loop_;
  Callback done_;  // empty once called
  std::optional<AsyncRequest> query_;
  Error timeout_error_{Errc::kTimeout, "timed out waiting for the daemon", "ginnel status"};
  io::Alarm alarm_;
};

}  // namespace ginnel::api

// Owns the control socket's server and the ApiRouter behind it.
//
// Event loop thread only. The server runs on its own thread and posts requests to the loop.
#pragma once
#include <filesystem>
#include <memory>

#include "daemon/api/api_access.h"
#include "daemon/api/api_router.h"
#include "io/event_loop.h"
#include "local_api/server/server.h"
#include "node/core/events.h"

namespace ginnel::daemon {

class ControlSocket {
 public:
  ControlSocket(const ApiSources& sources, std::filesystem::path path);
  ~ControlSocket();
  ControlSocket(const ControlSocket&) = delete;
  ControlSocket& operator=(const ControlSocket&) = delete;

  // If /run is full, succeeds without a socket and retries later, so that the overlay still comes
  // up. Errors: kAlreadyRunning, kPermission, kFile.
  Result<void, Error> open();
  void handle(const node::Event& event);
  // Handles an in-process request.
  void handle_request(const local_api::Request& request, const local_api::Responder& responder,
                      ApiRole role = ApiRole::kApplication);
  // Counts the clients and streamed lines that a limit has dropped.
  std::size_t drops() const;
  // See ApiRouter.
  std::vector<Error> refused_listeners() const {
    return api_ ? api_->refused_listeners() : std::vector<Error>();
  }
  void retry_refused_listeners() {
    if (api_) api_->retry_refused_listeners();
  }

 private:
  Result<void, Error> listen();
  void retry_open();
  Result<void, Error> grant_group_access() const;

  const ApiSources sources_;
  const std::filesystem::path path_;
  const ApiRoles roles_;
  io::Alarm retry_alarm_;
  std::unique_ptr<ApiRouter> api_;
  std::unique_ptr<local_api::Server> server_;  // destroyed first: its thread posts to the loop
};

}  // namespace ginnel::daemon

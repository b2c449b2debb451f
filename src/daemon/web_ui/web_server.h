// HTTP server for the web UI and /metrics.
//
// Owned by the event loop thread, where `fetch` is called. Access checks and static files are
// handled on the server thread.
#pragma once
#include <atomic>
#include <deque>

#include "daemon/web_ui/access_policy.h"
#include "daemon/web_ui/feed.h"
#include "io/event_loop.h"
#include "local_api/server/server.h"

namespace ginnel::web_ui {

class WebServer {
 public:
  // Further requests get status 503.
  static constexpr std::size_t kWaitingMax = 64;

  WebServer(io::EventLoop& loop, local_api::Handler fetch,
            std::function<std::size_t()> count_peers);
  ~WebServer();

  // Closes any existing listener first. Errors: as Server::listen_http().
  Result<void, Error> listen(const Endpoint& endpoint, const AccessPolicy& policy);
  // Closes all connections.
  void close();
  // See Server::drops(). Includes earlier listeners.
  std::size_t drops() const { return earlier_drops_ + (server_ ? server_->drops() : 0); }

 private:
  struct QueuedRequest {
    std::string target;
    local_api::Responder client;
  };
  // Runs on the server's thread.
  void route(std::string path, const std::string& query, const local_api::Responder& client);
  void serve_next();
  void serve(const QueuedRequest& request);
  void tick();

  io::EventLoop& loop_;
  local_api::Handler fetch_;
  std::function<std::size_t()> count_peers_;
  Feed feed_;
  bool has_viewers_ = false;
  io::Alarm tick_alarm_;
  io::Alarm serve_alarm_;
  Instant throttled_until_{};
  std::deque<QueuedRequest> waiting_;
  std::atomic<std::size_t> backlog_ = 0;  // posted to the loop, or in waiting_
  std::size_t earlier_drops_ = 0;
  std::unique_ptr<local_api::Server> server_;
};

}  // namespace ginnel::web_ui

#include "daemon/web_ui/web_server.h"

#include <algorithm>
#include <array>

#include "base/rfc3339.h"
#include "daemon/web_ui/files.h"
#include "io/clock.h"
#include "local_api/http/page.h"

namespace ginnel::web_ui {
namespace {

constexpr std::string_view kPlainText = "text/plain; charset=utf-8";
constexpr std::string_view kLive = "/v1/live";
// Pause after each request for four times its duration, so that a flood cannot starve the event
// loop.
constexpr int kThrottleFactor = 4;
constexpr Nanoseconds kThrottleMax = 2s;

// The map is available only through the feed, because each request loads a hub.
bool is_served(std::string_view path) {
  constexpr auto kPaths = std::to_array<std::string_view>(
      {kLive, "/metrics", "/v1/status", "/v1/members", "/v1/master", "/v1/rates", "/v1/table"});
  return std::ranges::count(kPaths, path) > 0 || path.starts_with("/v1/why/") ||
         is_admin_path(path);
}

local_api::ServerOptions server_options() {
  return {.stream_bytes_max = std::size_t{8} << 20,
          .body_bytes_max = 1024,
          .stream_type = "text/event-stream",
          .headers = {{"Content-Security-Policy",
                       "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
                       "connect-src 'self'; base-uri 'none'; form-action 'none'; "
                       "frame-ancestors 'none'; require-trusted-types-for 'script'"},
                      {"Cross-Origin-Resource-Policy", "same-origin"},
                      {"X-Content-Type-Options", "nosniff"},
                      {"Referrer-Policy", "no-referrer"},
                      {"Cache-Control", "no-store"},
                      {"Allow", "GET, HEAD"},
                      {"X-Accel-Buffering", "no"}}};  // disables nginx buffering
}

void reject_over_limit(const local_api::Responder& client, std::string text) {
  client.count_drop();
  client.respond(503, std::move(text), kPlainText);
}

}  // namespace

WebServer::WebServer(io::EventLoop& loop, local_api::Handler fetch,
                     std::function<std::size_t()> count_peers)
    : loop_(loop),
      fetch_(std::move(fetch)),
      count_peers_(std::move(count_peers)),
      feed_(fetch_),
      tick_alarm_(loop.add_alarm([this] { tick(); })),
      serve_alarm_(loop.add_alarm([this] { serve_next(); })) {}

WebServer::~WebServer() {
  close();
  loop_.remove(tick_alarm_);
  loop_.remove(serve_alarm_);
}

Result<void, Error> WebServer::listen(const Endpoint& endpoint, const AccessPolicy& policy) {
  close();
  const auto handle = [this, policy](const local_api::Request& request,
                                     const local_api::Responder& client) {
    auto path = policy.check(request);
    if (!path) return client.respond(path.error().status, path.error().text, kPlainText);
    if (request.method == "HEAD" && *path == kLive)
      return client.respond(200, "", "text/event-stream");
    route(*std::move(path), request.target.substr(local_api::path_of(request.target).size()),
          client);
  };
  auto server = local_api::Server::listen_http(endpoint, handle, server_options());
  if (!server) return Fail(server.error());
  server_ = *std::move(server);
  return {};
}

void WebServer::close() {
  earlier_drops_ = drops();
  server_.reset();
}

void WebServer::route(std::string path, const std::string& query,
                      const local_api::Responder& client) {
  if (path == "/") path = "/index.html";
  for (const File& file : files()) {
    if (file.path == path) return client.respond(200, std::string(file.bytes), file.type);
  }
  if (!is_served(path)) return client.respond(404, "Not found. Try / or /metrics.\n", kPlainText);
  if (backlog_ >= kWaitingMax) return reject_over_limit(client, "Too many pending requests.\n");
  ++backlog_;
  loop_.post_unbounded([this, request = QueuedRequest{path + query, client}] {
    waiting_.push_back(request);
    loop_.set(serve_alarm_, std::max(throttled_until_, io::now()));
  });
}

void WebServer::serve_next() {
  if (waiting_.empty()) return;
  const Instant started = io::now();
  if (!waiting_.front().client.cancelled()) serve(waiting_.front());
  waiting_.pop_front();
  --backlog_;
  const Instant now = io::now();
  throttled_until_ = now + std::min(kThrottleFactor * (now - started), kThrottleMax);
  if (!waiting_.empty()) loop_.set(serve_alarm_, throttled_until_);
}

void WebServer::serve(const QueuedRequest& request) {
  const auto& [target, client] = request;
  if (local_api::path_of(target) != kLive) return fetch_({"GET", target}, client);
  if (!feed_.add(client)) return reject_over_limit(client, "Too many open web UI sessions.\n");
  // The UI computes ages from the node's clock, since the browser's may differ.
  (void)client.try_write_line("event: clock\ndata: \"" + rfc3339(io::wall()) + "\"\n");
  if (!has_viewers_) tick();
}

void WebServer::tick() {
  has_viewers_ = feed_.tick(count_peers_() > local_api::kPageRows);
  if (has_viewers_) loop_.set(tick_alarm_, io::now() + Feed::kTick);
}

}  // namespace ginnel::web_ui

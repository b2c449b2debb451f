#include "daemon/web_ui/site.h"

#include <algorithm>
#include <array>

#include "base/rfc3339.h"
#include "daemon/web_ui/files.h"
#include "io/clock.h"

namespace ginnel::page {
namespace {

constexpr std::string_view kPlainText = "text/plain; charset=utf-8";
constexpr std::string_view kLive = "/v1/live";
// After a request the site rests four times as long as the request took. So a flood of requests
// leaves most of the loop's time to the node.
constexpr int kRestFactor = 4;
constexpr Nanoseconds kRestMax = 2s;

// The map is only in the feed, because each request for it costs a hub work.
bool is_served(std::string_view path) {
  constexpr auto kPaths = std::to_array<std::string_view>(
      {kLive, "/metrics", "/v1/status", "/v1/members", "/v1/master", "/v1/rates"});
  return std::ranges::count(kPaths, path) > 0 || path.starts_with("/v1/why/");
}

control_api::ServerOptions server_options() {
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
                      {"X-Accel-Buffering", "no"}}};  // else nginx holds events back
}

}  // namespace

Site::Site(io::EventLoop& loop, control_api::Handler ask)
    : loop_(loop),
      ask_(std::move(ask)),
      feed_(ask_),
      tick_alarm_(loop.add_alarm([this] { tick(); })),
      serve_alarm_(loop.add_alarm([this] { serve_next(); })) {}

Site::~Site() {
  close();
  loop_.remove(tick_alarm_);
  loop_.remove(serve_alarm_);
}

Result<void, Error> Site::listen(const Endpoint& at, const Gate& gate) {
  close();
  const auto handle = [this, gate](const control_api::Request& request,
                                   const control_api::Responder& client) {
    if (const auto no = gate.refusal(request))
      return client.answer(no->status, no->text, kPlainText);
    std::string path = request.target.substr(0, request.target.find('?'));
    if (request.method == "HEAD" && path == kLive)
      return client.answer(200, "", "text/event-stream");
    route(std::move(path), client);
  };
  auto server = control_api::Server::listen_http(at, handle, server_options());
  if (!server) return Fail(server.error());
  server_ = *std::move(server);
  return {};
}

void Site::route(std::string path, const control_api::Responder& client) {
  if (path == "/") path = "/index.html";
  for (const File& file : files()) {
    if (file.path == path) return client.answer(200, std::string(file.bytes), file.type);
  }
  if (!is_served(path)) return client.answer(404, "Not found. Try / or /metrics.\n", kPlainText);
  if (unserved_ >= kWaitingMax) return client.answer(503, "Too many requests wait.\n", kPlainText);
  ++unserved_;
  loop_.post_end([this, request = Waiting{std::move(path), client}] {
    waiting_.push_back(request);
    loop_.set(serve_alarm_, std::max(rests_until_, io::now()));
  });
}

void Site::serve_next() {
  if (waiting_.empty()) return;
  const Instant began = io::now();
  if (!waiting_.front().client.cancelled()) serve(waiting_.front());
  waiting_.pop_front();
  --unserved_;
  const Instant now = io::now();
  rests_until_ = now + std::min(kRestFactor * (now - began), kRestMax);
  if (!waiting_.empty()) loop_.set(serve_alarm_, rests_until_);
}

void Site::serve(const Waiting& request) {
  const auto& [path, client] = request;
  if (path != kLive) return ask_({"GET", path}, client);
  if (!feed_.add(client)) return client.answer(503, "Too many pages are open.\n", kPlainText);
  // The page computes ages by the node's clock, because the browser's may differ.
  (void)client.offer_line("event: clock\ndata: \"" + rfc3339(io::wall()) + "\"\n");
  if (!is_watched_) tick();
}

void Site::tick() {
  is_watched_ = feed_.tick();
  if (is_watched_) loop_.set(tick_alarm_, io::now() + Feed::kTick);
}

}  // namespace ginnel::page

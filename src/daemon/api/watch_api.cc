#include "daemon/api/watch_api.h"

#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/documents.h"

namespace ginnel::daemon {
namespace {

constexpr const char* kUndelivered = "undelivered";
constexpr const char* kWritable = "writable";
constexpr const char* kPath = "path";

nlohmann::json undelivered_line(const node::Undelivered& lost) {
  nlohmann::json line{{"v", 1},
                      {"outcome", lost.sent ? "unknown" : "not_sent"},
                      {"id", text_or_null(lost.peer.is_nil() ? "" : lost.peer.text())},
                      {"peer", lost.peer_text},
                      {"channel", lost.channel},
                      {"error", local_api::error_json(lost.error)}};
  put_data(line, lost.data);
  return line;
}

}  // namespace

bool WatchApi::handle_request(const local_api::Request& request, const json& body,
                              const local_api::Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/watch") return false;
  const std::string event = string_at(body, "event");
  if (event != kUndelivered && event != kWritable && event != kPath) {
    responder.fail(local_api::malformed_request_error());
    return true;
  }
  const std::uint64_t watcher_id = next_id_++;
  watchers_.emplace(watcher_id, Watcher{responder, event});
  daemon_.on_disconnect(responder, [this, watcher_id] { watchers_.erase(watcher_id); });
  responder.begin();
  return true;
}

void WatchApi::handle(const node::Event& event) {
  if (watchers_.empty()) return;
  if (const auto* lost = std::get_if<node::Undelivered>(&event)) {
    if (is_watched(kUndelivered)) write(kUndelivered, undelivered_line(*lost));
  } else if (const auto* writable = std::get_if<node::ChannelWritable>(&event)) {
    write(kWritable, {{"v", 1}, {"id", writable->peer.text()}, {"channel", writable->channel}});
  } else if (const auto* changed = std::get_if<node::PeerChanged>(&event)) {
    const auto info = daemon_.node().status().peer_info(io::now(), changed->id);
    if (info) write(kPath, {{"v", 1}, {"peer", peer_json(*info, daemon_.rates().rate_for(*info))}});
  }
}

bool WatchApi::is_watched(const char* event) const {
  for (const auto& [watcher_id, watcher] : watchers_) {
    if (watcher.event == event) return true;
  }
  return false;
}

void WatchApi::write(const char* event, const json& line) {
  const std::string text = dump(line);
  for (auto& [watcher_id, watcher] : watchers_) {
    if (watcher.event == event) (void)watcher.responder.write_line(text);
  }
}

}  // namespace ginnel::daemon

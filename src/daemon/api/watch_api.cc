#include "daemon/api/watch_api.h"

#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/documents.h"

namespace ginnel::daemon {

bool WatchApi::handle_request(const local_api::Request& request, const json& body,
                              const local_api::Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/watch") return false;
  if (string_at(body, "event") != "path") {
    responder.fail(local_api::malformed_request_error());
    return true;
  }
  const std::uint64_t watcher_id = next_id_++;
  watchers_.emplace(watcher_id, responder);
  daemon_.on_disconnect(responder, [this, watcher_id] { watchers_.erase(watcher_id); });
  responder.begin();
  return true;
}

void WatchApi::handle(const node::Event& event) {
  const auto* changed = std::get_if<node::PeerChanged>(&event);
  if (!changed || watchers_.empty()) return;
  const auto info = daemon_.node().status().peer_info(io::now(), changed->id);
  if (!info) return;
  const std::string line =
      dump({{"v", 1}, {"peer", peer_json(*info, daemon_.rates().rate_for(*info))}});
  for (const auto& [watcher_id, responder] : watchers_) (void)responder.write_line(line);
}

}  // namespace ginnel::daemon

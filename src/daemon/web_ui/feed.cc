#include "daemon/web_ui/feed.h"

#include <algorithm>

#include "daemon/web_ui/tap.h"
#include "local_api/doc/json_util.h"
#include "local_api/http/page.h"

namespace ginnel::web_ui {
namespace {

// Disconnects a viewer that falls too far behind. The browser reconnects and gets the full state.
void send_event(const local_api::Responder& viewer, const std::string& name,
                const std::string& document) {
  if (viewer.try_write_line("event: " + name + "\ndata: " + document + "\n")) return;
  if (!viewer.cancelled()) viewer.count_drop();
  viewer.finish();
}

// Removes the application payload from an event or query, because read-only viewers must not see
// it.
std::string without_payload(const std::string& line) {
  auto event = nlohmann::json::parse(line, nullptr, false);
  if (!event.is_object()) return "{}";
  event.erase("data");
  return dump(event);
}

}  // namespace

Feed::Feed(local_api::Handler fetch) : fetch_(std::move(fetch)) {
  const std::string page = "?limit=" + std::to_string(local_api::kPageRows);
  topics_ = {{"status", 4, page + "&sort=traffic"},
             {"members", 8, page},
             {"nodes", 20, page + "&hide=revoked&hide=left&hide=stopped"},
             {"map", 20},
             {.name = "silent", .interval = 1, .lists_nodes = false},
             {.name = "rates", .interval = 20, .lists_nodes = false}};
}

bool Feed::add(const local_api::Responder& viewer) {
  std::erase_if(viewers_, std::mem_fn(&local_api::Responder::cancelled));
  if (viewers_.size() >= kViewersMax) return false;
  viewers_.push_back(viewer);
  for (const Topic& topic : topics_) {
    if (!topic.last.empty()) send_event(viewer, topic.name, topic.last);
  }
  fetch_({"POST", "/v1/events", R"({"follow":true,"last":200})"},
         tap_for(viewer, [viewer](const std::string& line) {
           send_event(viewer, "event", without_payload(line));
         }));
  return true;
}

bool Feed::tick(bool is_network_large) {
  std::erase_if(viewers_, std::mem_fn(&local_api::Responder::cancelled));
  ++ticks_;
  for (Topic& topic : topics_) {
    if (viewers_.empty()) {
      topic.due = 0;
      std::string().swap(topic.last);
    } else if (!topic.is_pending && topic.due <= ticks_) {
      topic.is_pending = true;
      const bool is_slow = is_network_large && topic.lists_nodes;
      topic.due = ticks_ + topic.interval * (is_slow ? kLargeNetworkSlowdown : 1);
      fetch_({"GET", "/v1/" + topic.name + topic.query},
             tap([this, &topic](std::string document) { publish(topic, std::move(document)); }));
    }
  }
  return !viewers_.empty();
}

void Feed::publish(Topic& topic, std::string document) {
  topic.is_pending = false;
  if (viewers_.empty()) return;
  if (document == topic.last) return;
  topic.last = std::move(document);
  for (const auto& viewer : viewers_) send_event(viewer, topic.name, topic.last);
}

}  // namespace ginnel::web_ui

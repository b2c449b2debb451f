#include "daemon/web_ui/feed.h"

#include <algorithm>

#include "daemon/web_ui/tap.h"
#include "runtime/control/document.h"

namespace ginnel::page {
namespace {

// The stream of a viewer that is too far behind ends. Its page connects again and gets everything.
void send_event(const control_api::Responder& viewer, const std::string& name,
                const std::string& document) {
  if (!viewer.offer_line("event: " + name + "\ndata: " + document + "\n")) viewer.finish();
}

// What programs send each other in events and queries is not for those who may only look.
std::string without_payload(const std::string& line) {
  auto event = nlohmann::json::parse(line, nullptr, false);
  if (!event.is_object()) return "{}";
  event.erase("data");
  return dump(event);
}

}  // namespace

Feed::Feed(control_api::Handler ask)
    : ask_(std::move(ask)),
      topics_{{"status", 4}, {"silent", 1}, {"members", 8}, {"map", 20}, {"rates", 20}} {}

bool Feed::add(const control_api::Responder& viewer) {
  std::erase_if(viewers_, std::mem_fn(&control_api::Responder::cancelled));
  if (viewers_.size() >= kViewersMax) return false;
  viewers_.push_back(viewer);
  for (const Topic& topic : topics_) {
    if (!topic.last.empty()) send_event(viewer, topic.name, topic.last);
  }
  ask_({"POST", "/v1/events", R"({"follow":true,"last":200})"},
       tap_for(viewer, [viewer](const std::string& line) {
         send_event(viewer, "event", without_payload(line));
       }));
  return true;
}

bool Feed::tick() {
  std::erase_if(viewers_, std::mem_fn(&control_api::Responder::cancelled));
  ++ticks_;
  for (Topic& topic : topics_) {
    if (viewers_.empty()) {
      topic.due = 0;
      std::string().swap(topic.last);
    } else if (!topic.is_asked && topic.due <= ticks_) {
      topic.is_asked = true;
      ask_({"GET", "/v1/" + topic.name},
           tap([this, &topic](std::string document) { publish(topic, std::move(document)); }));
    }
  }
  return !viewers_.empty();
}

void Feed::publish(Topic& topic, std::string document) {
  topic.is_asked = false;
  if (viewers_.empty()) return;
  topic.due = ticks_ + std::max(topic.every, document.size() / kBytesPerTick);
  if (document == topic.last) return;
  topic.last = std::move(document);
  for (const auto& viewer : viewers_) send_event(viewer, topic.name, topic.last);
}

}  // namespace ginnel::page

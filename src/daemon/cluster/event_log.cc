#include "daemon/cluster/event_log.h"

#include <nlohmann/json.hpp>

#include "daemon/cluster/documents.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::gossip {

void EventLog::add(const nlohmann::json& event) {
  std::string line = dump(event);
  if (out_) out_->write(json_ ? line : format_event_line(event));
  lines_.add(std::move(line), source_);
}

void EventLog::stream(const local_api::Responder& responder, bool follow, std::size_t last) {
  lines_.stream(responder, {.follow = follow, .last = last});
}

}  // namespace ginnel::gossip

#include "daemon/cluster/event_log.h"

#include "base/rfc3339.h"
#include "daemon/cluster/documents.h"
#include "io/clock.h"

namespace ginnel::gossip {

void EventLog::add(doc::ClusterEvent event) {
  event.time = rfc3339(io::wall());
  std::string line = doc::encode(event);
  if (out_) out_->write(json_ ? line : format_event_line(event));
  lines_.add(std::move(line), source_);
}

void EventLog::stream(const local_api::Responder& responder, bool follow, std::size_t last) {
  lines_.stream(responder, {.follow = follow, .last = last});
}

}  // namespace ginnel::gossip

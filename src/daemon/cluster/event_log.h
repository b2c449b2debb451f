// Publishes events to stdout, `ginnel events -f` and GET /events. Event loop thread only.
#pragma once
#include <optional>

#include "daemon/cluster/line_writer.h"
#include "local_api/doc/events.h"
#include "local_api/server/line_ring.h"

namespace ginnel::gossip {

class EventLog {
 public:
  // Writes JSON to `out_fd` if `json` is set, otherwise human-readable lines.
  EventLog(int out_fd, bool json) : json_(json) { out_.emplace(out_fd); }
  // Publishes only to a ring that is shared with the node's own events.
  explicit EventLog(local_api::LineRing lines)
      : json_(true), lines_(std::move(lines)), source_(local_api::LineRing::Source::kRemote) {}

  // Stamps the event with the current time.
  void add(doc::ClusterEvent event);
  // Sends the `last` buffered events (oldest first), then new ones if `follow`.
  void stream(const local_api::Responder& responder, bool follow, std::size_t last);
  // The errno of the first failed write to stdout, or 0.
  int output_error() const { return out_ ? out_->error() : 0; }
  // Ends all streams cleanly, so that readers know they missed nothing.
  void finish() { lines_.finish(); }

 private:
  std::optional<LineWriter> out_;
  bool json_;
  local_api::LineRing lines_;
  local_api::LineRing::Source source_ = local_api::LineRing::Source::kLocal;
};

}  // namespace ginnel::gossip

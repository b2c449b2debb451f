#include "node/messaging/subscriptions.h"

namespace ginnel::node {

void Subscriptions::announce(const Id& from, const LaneKey& lane) {
  if (lane.kind == LaneKind::kRequests) return raise(RequestReady{from, lane.channel});
  raise(MessageReady{from, lane.channel});
}

void Subscriptions::add(const LaneKey& lane) {
  ++counts_[lane];
  if (lane.is_stream()) return;  // each stream is offered separately
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->id && session->messages.channels &&
        session->messages.channels->has_message(lane)) {
      announce(*session->id, lane);
    }
  }
}

void Subscriptions::remove(const LaneKey& lane) {
  const auto it = counts_.find(lane);
  if (it != counts_.end() && --it->second == 0) counts_.erase(it);
}

void Subscriptions::add_all() {
  ++to_all_;
  announce_waiting(LaneKind::kMessages);
}

void Subscriptions::announce_waiting(LaneKind kind) {
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id || !session->messages.channels) continue;
    for (const LaneKey& lane : session->messages.channels->waiting()) {
      if (lane.kind == kind && contains(lane)) announce(*session->id, lane);
    }
  }
}

}  // namespace ginnel::node

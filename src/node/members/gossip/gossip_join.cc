// Joining the cluster. A node runs a push/pull with each hub once its session is up, or with any
// other node if there is no hub. Swim itself reconnects to dead members.
#include <algorithm>

#include "node/members/gossip/gossip.h"

namespace ginnel::node {
namespace {

// Join attempts back off exponentially, since a node with gossip disabled never responds.
constexpr Nanoseconds kJoinBackoffMin = 5s;
constexpr Nanoseconds kJoinBackoffMax = 60s;

}  // namespace

// Picks a connected hub, for the first join or if it is not a live member. If we are alone, falls
// back to any connected node.
std::optional<Id> Gossip::pick_join_target() const {
  const auto is_up = [&](const Id& id) {
    const auto link = links_.find(id);
    return link != links_.end() && link->second.is_open() && targets_.live.contains(id);
  };
  const bool alone = agent_.swim().is_alone();
  for (const Id& id : targets_.hubs) {
    const Peer* peer = directory_.find(id);
    if (!peer || !is_up(id)) continue;
    if (!has_joined_ || !is_live_member(peer->record.name)) return id;
  }
  if (!alone) return std::nullopt;
  const auto other = std::ranges::find_if(targets_.others, is_up);
  return other == targets_.others.end() ? std::nullopt : std::optional(*other);
}

void Gossip::run_join(Instant now) {
  if (agent_.is_leaving()) return;
  join_backoff_ = std::clamp(join_backoff_ * 2, kJoinBackoffMin, kJoinBackoffMax);
  timers_.set(Timer::kJoin, now + join_backoff_);
  const auto target = joining_ ? std::nullopt : pick_join_target();
  if (!target) return;
  joining_ = true;
  agent_.join(now, endpoint_of(*target));
}

}  // namespace ginnel::node

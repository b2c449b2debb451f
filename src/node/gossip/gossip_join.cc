// How a node joins the cluster: it exchanges state with each hub when its session is established.
// If there is no hub, it does so with any other node. Swim itself looks for members that died.
#include <algorithm>

#include "node/gossip/gossip.h"

namespace ginnel::node {
namespace {

// The time between two attempts; it doubles each time. A node without GOSSIP frames never answers.
constexpr Nanoseconds kJoinWait = 5s;
constexpr Nanoseconds kJoinWaitMax = 60s;

}  // namespace

// Chooses a hub with a working session that is not a member for us, or is gone. If we are alone,
// any node with a session will do. Any hub will, if the last join came too early for some members.
std::optional<Id> Gossip::whom_to_join() const {
  const auto is_up = [&](const Id& id) {
    const auto link = links_.find(id);
    return link != links_.end() && link->second.is_open() && reach_.live.contains(id);
  };
  const bool alone = agent_.swim().alive_count() <= 1;
  const bool was_early = std::ranges::any_of(unknown_, [&](const std::string& name) {
    return pins_.holder_of_name(name) && !agent_.member(name);
  });
  for (const Id& id : reach_.hubs) {
    const Peer* peer = directory_.find(id);
    if (!peer || !is_up(id)) continue;
    if (alone || was_early || !is_here(peer->record.name)) return id;
  }
  if (!alone) return std::nullopt;
  const auto other = std::ranges::find_if(reach_.others, is_up);
  return other == reach_.others.end() ? std::nullopt : std::optional(*other);
}

void Gossip::run_join(Instant now) {
  if (agent_.is_leaving()) return;
  join_wait_ = std::clamp(join_wait_ * 2, kJoinWait, kJoinWaitMax);
  timers_.set(Timer::kJoin, now + join_wait_);
  const auto target = joining_ ? std::nullopt : whom_to_join();
  if (!target) return;
  joining_ = true;
  agent_.join(now, endpoint_of(*target));
}

}  // namespace ginnel::node

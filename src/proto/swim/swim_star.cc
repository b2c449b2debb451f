// Operation in a Star, where a cluster without changes is almost silent:
//   1. set_member() replaces the exchange of member lists.
//   2. review_member() replaces probes. A member is alive while the Topology reports it online.
//   3. flood() replaces gossip rounds. Each broadcast leaves once, and is delivered reliably.
//   4. request_digest() replaces periodic push/pulls, which run only if the user states differ.
#include "proto/swim/scaling.h"
#include "proto/swim/swim.h"

namespace ginnel::swim {
namespace {

// Time for the Topology to catch up with a new member or a newly reached hub.
constexpr Nanoseconds kOnlineGrace = 5s;
constexpr Nanoseconds kReconcileInterval = 30s;

}  // namespace

void Swim::set_star(Instant now, std::optional<Star> next) {
  const bool has_changed =
      next.has_value() != star().has_value() || (next && next->hubs != star()->hubs);
  if (next && !star()) {
    star_since_ = now;
    if (probe_) end_probe(now, true);
  }
  members_.set_star(std::move(next));
  if (!has_changed) return;
  expedite_probe(now);
  review_members(now);
}

void Swim::set_idle_interval(Instant now, Nanoseconds interval) {
  if (std::exchange(idle_interval_, interval) > interval) expedite_probe(now);
}

void Swim::expedite_probe(Instant now) {
  if (probe_tick_ <= now + config_.probe_interval) return;
  probe_tick_ = now + rng_.between(config_.probe_interval / 2, config_.probe_interval);
  timers_.set(Timer::kProbe, probe_tick_);
}

// --- Broadcasts

void Swim::flood(Instant now) {
  next_flood_ = now + config_.gossip_interval;
  for (std::size_t i = 0; i < config_.gossip_nodes; ++i) {
    std::vector<ByteVector> messages = take_broadcasts(packet_bytes());
    if (messages.empty()) break;
    members_.broadcasts().prune(1);
    user_broadcasts_.prune(1);
    send_packet(kFloodPath, {}, std::move(messages), {});
  }
  // Give a leave message time to arrive before the caller closes its sessions.
  const auto leave_by = timers_.deadline(Timer::kLeave);
  if (leave_by && !members_.broadcasts().contains(config_.name))
    timers_.set(Timer::kLeave, std::min(*leave_by, now + config_.gossip_interval / 2));
}

// --- Members

void Swim::set_member(Instant now, const Endpoint& from, Alive alive) {
  if (alive.node == config_.name || !admits(alive.node, alive.endpoint) ||
      !verify_tags(now, from, alive))
    return;
  if (Member* known = members_.table().find(alive.node)) known->is_presumed = true;
  members_.apply(now, alive, {.move_verified = true});
  arm_gossip(now);
}

// In a Star, a member speaks only for itself. It must hear of accusations to refute them.
bool Swim::accepts_update(const Endpoint& from, std::string_view name) const {
  return !star() || name == config_.name || admits(name, from);
}

void Swim::review_member(Instant now, std::string_view name) {
  Member* member = star() ? members_.table().find(name) : nullptr;
  if (member == nullptr || members_.is_self(*member) || member->state == State::kLeft) return;
  if (topology_->is_online(name)) {
    if (member->state != State::kAlive && admits(name, member->endpoint))
      members_.presume_alive(now, *member);
  } else if (member->state == State::kAlive) {
    const Instant earliest = std::max(member->since, star_since_) + kOnlineGrace;
    if (now < earliest) return reviews_.set(member->name, earliest);
    members_.suspect_member(now, *member);
  }
}

void Swim::reconcile(Instant now) {
  if (!star()) return;
  for (const auto& [name, member] : members_.table().all()) review_member(now, name);
  members_.start_round(now);
  review_members(now + kReconcileInterval);
}

// --- Anti-entropy

// Asks the hubs in turn, but stays with one while a difference awaits confirmation.
void Swim::request_digest() {
  const std::vector<std::string>& hubs = star()->hubs;
  std::erase_if(comparisons_,
                [&](const auto& entry) { return std::ranges::count(hubs, entry.first) == 0; });
  if (hubs.empty()) return;
  const Member* hub = members_.table().find(hubs[hub_index_++ % hubs.size()]);
  if (hub == nullptr) return;
  compared_hub_ = hub->name;
  std::vector<ByteVector> messages;
  messages.push_back(encode(StateDigest{.hash = digest()}));
  if (const auto piggyback = std::exchange(probe_piggyback_, nullptr))
    messages.push_back(user_message(piggyback()));
  send(kSocket, hub->endpoint, std::move(messages));
}

void Swim::handle_digest(Instant now, const Endpoint& from, const StateDigest& message) {
  if (!star()) return count_drop(Drop::kUnknownType);
  if (!message.is_response) return send(kSocket, from, encode(StateDigest{true, digest()}));
  const Member* hub = members_.table().find(compared_hub_);
  if (hub == nullptr || hub->endpoint != from) return count_drop(Drop::kUnmatched);
  compared_hub_.clear();
  using Action = DigestComparison::Action;
  const Action action = comparisons_[hub->name].update(
      now, message.hash ^ digest(),
      push_pull_scaled(config_.push_pull_interval, members_.table().active_count()));
  if (std::exchange(hubs_missed_broadcasts_, false) || action == Action::kPushPull) {
    push_pull_hub_ = from;
    timers_.set(Timer::kPushPull, now);
  } else if (action == Action::kCompareAgain) {
    --hub_index_;
    expedite_probe(now);
  }
}

}  // namespace ginnel::swim

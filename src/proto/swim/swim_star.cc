// Operation in a Star, where a cluster without changes is almost silent:
//   1. flood() replaces gossip rounds. Each broadcast leaves once, and is delivered reliably.
//   2. reconcile() replaces probes. A member is alive while the Topology reports it online.
//   3. request_digest() replaces periodic push/pulls, which now run only if the states differ.
#include "proto/swim/scaling.h"
#include "proto/swim/swim.h"

namespace ginnel::swim {
namespace {

// Time for the Topology to catch up with a new member or a newly reached hub.
constexpr Nanoseconds kOnlineGrace = 5s;
constexpr Nanoseconds kReconcileInterval = 30s;
constexpr Nanoseconds kReconcileRetry = 1s;
// Passes over the member list are spaced in proportion to its length, which bounds their CPU share.
constexpr Nanoseconds kReconcileSpacingPerMember = 5ms;
constexpr Nanoseconds kDigestTtlPerMember = 1ms;
// Each flood wakes every member, so a large cluster sends membership changes in larger batches.
constexpr std::size_t kMembersPerFloodRound = 256;
// Beyond these limits, a deferred alive message is dropped and left to a push/pull.
constexpr std::size_t kDeferredAlivesMax = 4096;
constexpr Nanoseconds kDeferredAliveTtl = 60s;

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
  if (star()) members_.repeat_self();  // a hub may have started over with an empty member list
  expedite_probe(now);
  handle_topology_change(now);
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
  const bool is_batched = star()->is_hub && !members_.broadcasts().empty();
  const std::size_t rounds = 1 + (is_batched ? member_count() / kMembersPerFloodRound : 0);
  next_flood_ = now + config_.gossip_interval * static_cast<int>(rounds);
  for (std::size_t i = 0; i < config_.gossip_nodes * rounds; ++i) {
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

// --- Liveness

void Swim::handle_topology_change(Instant now) {
  timers_.set(Timer::kReconcile, std::max(now, next_reconcile_));
}

// A member's alive message can overtake the information by which the Topology admits it.
void Swim::defer_alive(Instant now, const Endpoint& from, const Alive& alive) {
  count_drop(Drop::kNotAdmitted);
  if (deferred_alives_.size() == kDeferredAlivesMax) return;
  if (deferred_alives_.empty()) handle_topology_change(now);
  deferred_alives_.push_back({OwnedAlive(alive), from, now + kDeferredAliveTtl});
}

bool Swim::is_deferred(std::string_view name) const {
  return std::ranges::any_of(deferred_alives_, [&](const auto& d) { return d.alive.node == name; });
}

void Swim::retry_deferred_alives(Instant now) {
  for (DeferredAlive& deferred : std::exchange(deferred_alives_, {})) {
    if (admits(deferred.alive.node, deferred.alive.endpoint)) {
      handle_alive(now, deferred.from, deferred.alive.view());
    } else if (now < deferred.expires_at) {
      deferred_alives_.push_back(std::move(deferred));
    }
  }
}

void Swim::reconcile(Instant now) {
  retry_deferred_alives(now);
  bool is_settled = deferred_alives_.empty();
  if (star()) {
    for (const auto& [name, member] : members_.table().all())
      is_settled &= reconcile_member(now, *member);
    members_.start_round(now);
  }
  next_reconcile_ = now + kReconcileSpacingPerMember * std::ssize(members_.table().all());
  handle_topology_change(now + (is_settled ? kReconcileInterval : kReconcileRetry));
}

// Returns false if it is too early to decide.
bool Swim::reconcile_member(Instant now, Member& member) {
  if (members_.is_self(member) || member.state == State::kLeft) return true;
  if (topology_->is_online(member.name)) {
    if (member.state != State::kAlive && admits(member.name, member.endpoint))
      members_.presume_alive(now, member);
  } else if (member.state == State::kAlive) {
    if (now - std::max(member.since, star_since_) < kOnlineGrace) return false;
    members_.suspect_member(now, member);
  }
  return true;
}

// --- Anti-entropy

std::uint64_t Swim::digest(Instant now) {
  if (now >= digest_expires_at_) {
    const auto& members = members_.table().probe_order();
    digest_expires_at_ = now + kDigestTtlPerMember * std::ssize(members);
    members_digest_ = 0;
    for (const Member* member : members) {
      if (member->state != State::kAlive) continue;
      members_digest_ ^= crypto::siphash({}, bytes_of(member->name)) *
                         (2 * std::uint64_t{member->incarnation.value()} + 1);
    }
  }
  return members_digest_ ^ (user_digest_ ? user_digest_() : 0);
}

// Asks the hubs in turn, but stays with one while a difference awaits confirmation.
void Swim::request_digest(Instant now) {
  const std::vector<std::string>& hubs = star()->hubs;
  std::erase_if(comparisons_,
                [&](const auto& entry) { return std::ranges::count(hubs, entry.first) == 0; });
  if (hubs.empty()) return;
  const Member* hub = members_.table().find(hubs[hub_index_++ % hubs.size()]);
  if (hub == nullptr) return;
  compared_hub_ = hub->name;
  std::vector<ByteVector> messages;
  messages.push_back(encode(StateDigest{.hash = digest(now)}));
  if (const auto piggyback = std::exchange(probe_piggyback_, nullptr))
    messages.push_back(user_message(piggyback()));
  send(kSocket, hub->endpoint, std::move(messages));
}

void Swim::handle_digest(Instant now, const Endpoint& from, const StateDigest& message) {
  if (!star()) return count_drop(Drop::kUnknownType);
  if (!message.is_response) return send(kSocket, from, encode(StateDigest{true, digest(now)}));
  const Member* hub = members_.table().find(compared_hub_);
  if (hub == nullptr || hub->endpoint != from) return count_drop(Drop::kUnmatched);
  compared_hub_.clear();
  using Action = DigestComparison::Action;
  const Action action = comparisons_[hub->name].update(
      now, message.hash ^ digest(now),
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

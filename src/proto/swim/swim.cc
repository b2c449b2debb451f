#include "proto/swim/swim.h"

#include "base/assert.h"
#include "proto/swim/compound.h"
#include "proto/swim/limits.h"
#include "proto/swim/scaling.h"

namespace ginnel::swim {
namespace {

// Run the first push/pull within this time. memberlist waits a full interval, which delays recovery
// from missed alive messages.
constexpr Nanoseconds kFirstPushPullMax = 5s;

}  // namespace

Swim::Swim(Config config, Rng rng)
    : config_(std::move(config)),
      rng_(rng.fork("swim")),
      framer_(config_.frame),
      members_(config_, rng.fork("members"), events_),
      adopting_(config_.adopt_versions != Config::Adoption::kNever) {
  GINNEL_ASSERT(!config_.name.empty());
  GINNEL_ASSERT(config_.name.size() <= kNameBytesMax);
  GINNEL_ASSERT(config_.meta.size() <= kMetaBytesMax);
  GINNEL_ASSERT(config_.frame.label.size() <= kLabelBytesMax);
}

// As in memberlist's schedule(), each ticker starts at a random phase.
void Swim::start(Instant now) {
  members_.start(now);
  probe_tick_ = now + rng_.between(0ns, config_.probe_interval);
  timers_.set(Timer::kProbe, probe_tick_);
  gossip_epoch_ = now + rng_.between(0ns, config_.gossip_interval);
  if (config_.push_pull_interval > 0ns) {
    const Nanoseconds max_delay = std::min(config_.push_pull_interval, kFirstPushPullMax);
    timers_.set(Timer::kPushPull, now + rng_.between(0ns, max_delay));
  }
  if (config_.reconnect_interval > 0ns) {
    timers_.set(Timer::kReconnect, now + rng_.between(0ns, config_.reconnect_interval));
  }
  arm_gossip(now);
}

void Swim::leave(Instant now, Nanoseconds timeout) {
  if (members_.has_left()) return;
  members_.leave(now);
  timers_.set(Timer::kLeave, now + timeout);
  check_leave();
  arm_gossip(now);
}

Result<void, Drop> Swim::set_meta(Instant now, ConstBytes meta) {
  if (meta.size() > kMetaBytesMax) return Fail(Drop::kTooLarge);
  config_.meta = to_vector(meta);
  members_.announce_self(now);
  arm_gossip(now);
  return {};
}

void Swim::set_heartbeats(Instant now, bool on) {
  if (members_.is_silent() != on) return;
  members_.set_silent(!on);
  if (on) members_.announce_self(now);
  arm_gossip(now);
}

ByteVector Swim::user_message(ConstBytes message) {
  ByteVector out{static_cast<std::byte>(MessageType::kUser)};
  out.insert(out.end(), message.begin(), message.end());
  return out;
}

Result<void, Drop> Swim::broadcast(Instant now, std::string_view key, ConstBytes message) {
  if (message.empty()) return Fail(Drop::kEmpty);
  if (message.size() + 1 + kCompoundPartBytes > packet_bytes()) return Fail(Drop::kTooLarge);
  user_broadcasts_.add(key, user_message(message));
  arm_gossip(now);
  return {};
}

Result<void, Drop> Swim::check_user_datagram(ConstBytes message) const {
  if (message.empty()) return Fail(Drop::kEmpty);
  if (message.size() + 1 + framer_.datagram_overhead_bytes() > kDatagramBytesMax)
    return Fail(Drop::kTooLarge);
  return {};
}

Result<void, Drop> Swim::send_best_effort(std::string_view name, ConstBytes message) {
  const Member* member = members_.table().find(name);
  if (member == nullptr) return Fail(Drop::kUnknownMember);
  if (auto valid = check_user_datagram(message); !valid) return valid;
  send_packet(kSocket, member->endpoint, {user_message(message)}, seal_options_for(*member));
  return {};
}

Result<void, Drop> Swim::send_to(const Endpoint& to, ConstBytes message) {
  if (auto valid = check_user_datagram(message); !valid) return valid;
  send(kSocket, to, user_message(message));
  return {};
}

void Swim::handle_timeout(Instant now) {
  if (timers_.take_expired(Timer::kReconcile, now)) reconcile(now);
  while (const auto name = reviews_.take_expired(now)) review_member(now, *name);
  members_.handle_timeout(now);
  while (const auto seq = ping_deadlines_.take_expired(now))
    on_ping_timeout(now, pending_pings_.extract(*seq).mapped());
  while (const auto stream = stream_deadlines_.take_expired(now))
    handle_stream_timeout(now, *stream);
  if (timers_.take_expired(Timer::kAckTimeout, now)) send_indirect_probes(now);
  if (timers_.take_expired(Timer::kProbeEnd, now)) fail_probe(now);
  if (timers_.take_expired(Timer::kProbe, now)) start_probe(now);
  if (timers_.take_expired(Timer::kGossip, now)) gossip(now);
  if (timers_.take_expired(Timer::kPushPull, now)) start_push_pull(now);
  if (timers_.take_expired(Timer::kReconnect, now)) reconnect(now);
  if (timers_.take_expired(Timer::kAdopt, now) && adopting_) adopt_versions(now, to_adopt_);
  if (timers_.take_expired(Timer::kLeave, now)) events_.push_back(LeaveDone{});
  arm_gossip(now);
}

std::optional<Transmit> Swim::poll_transmit(Instant, Bytes out) {
  while (!datagrams_.empty()) {
    const Datagram datagram = std::move(datagrams_.front());
    datagrams_.pop_front();
    sealed_.clear();
    framer_.seal_datagram(datagram.message, datagram.seal, rng_, sealed_);
    if (sealed_.size() > out.size()) {
      count_drop(Drop::kTooLarge);
      continue;
    }
    std::ranges::copy(sealed_, out.begin());
    return Transmit{.path = datagram.path, .to = datagram.to, .size = sealed_.size()};
  }
  return std::nullopt;
}

std::optional<Event> Swim::poll_event() { return events_.pop(); }

std::optional<Instant> Swim::next_timeout() const {
  const auto next = earlier(earlier(timers_.next(), reviews_.next()), members_.next_timeout());
  return earlier(next, earlier(ping_deadlines_.next(), stream_deadlines_.next()));
}

std::vector<MemberInfo> Swim::members() const {
  std::vector<MemberInfo> out;
  out.reserve(members_.table().size());
  for (const auto& [name, member] : members_.table().all()) out.push_back(member->info());
  return out;
}

bool Swim::is_alone() const {
  return std::ranges::all_of(members_.table().probe_order(), [&](const Member* m) {
    return members_.is_self(*m) || m->is_dead_or_left();
  });
}

bool Swim::has_member_at(const Endpoint& at) const {
  return std::ranges::any_of(members_.table().probe_order(), [&](const Member* m) {
    return m->endpoint == at && !m->is_dead_or_left();
  });
}

std::optional<MemberInfo> Swim::member(std::string_view name) const {
  const Member* member = members_.table().find(name);
  return member == nullptr ? std::nullopt : std::optional(member->info());
}

void Swim::mark_left(Instant now, std::string_view name) {
  const Member* known = members_.table().find(name);
  if (known != nullptr && !members_.is_self(*known))
    members_.apply(now, Dead{known->incarnation, name, name});
  arm_gossip(now);
}

void Swim::forget(Instant now, std::string_view name) {
  mark_left(now, name);
  members_.reap(name);
}

void Swim::evict_unadmitted(Instant now) {
  for (const auto& [name, member] : members_.table().all()) {
    if (!members_.is_self(*member) && !admits(name, member->endpoint))
      members_.apply(now, Dead{member->incarnation, name, name});
  }
}

}  // namespace ginnel::swim

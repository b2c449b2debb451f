#include "proto/swim/membership.h"

#include "base/assert.h"
#include "proto/swim/scaling.h"

namespace ginnel::swim {

Membership::Membership(const Config& config, Rng rng, EventQueue& events)
    : config_(config),
      events_(events),
      table_(std::move(rng)),
      awareness_(config.awareness_max_multiplier) {}

void Membership::start(Instant now) {
  GINNEL_ASSERT(self_ == nullptr);
  self_ = &table_.insert(config_.name);
  announce_self(now);
}

bool Membership::is_newer(Incarnation a, Incarnation b) const {
  using Serial = SerialNumber<IncarnationTag, std::uint32_t>;
  return config_.incarnations_wrap ? Serial(a.value()) > Serial(b.value()) : a > b;
}

// Saturates unless wrapping is enabled, since 0 would be considered stale.
Incarnation Membership::next_incarnation(Incarnation last) const {
  const Incarnation next(last.value() + 1);
  return is_newer(next, last) ? next : last;
}

void Membership::announce_self(Instant now) {
  leaving_ = false;
  self_->incarnation = next_incarnation(newest(self_->incarnation, accused_));
  self_->endpoint = config_.advertise;
  self_->meta = config_.meta;
  self_->vsn = config_.vsn;
  if (self_->state != State::kAlive) self_->since = now;
  self_->state = State::kAlive;
  broadcast(self_->alive());
}

void Membership::announce_above(Instant now, Incarnation incarnation) {
  self_->incarnation = newest(self_->incarnation, incarnation);
  announce_self(now);
}

std::optional<Drop> Membership::validate(const Alive& alive) const {
  if (alive.node.empty()) return Drop::kMalformed;
  if (alive.vsn != kNoVsn && !alive.vsn.is_valid()) return Drop::kBadVersion;
  if (alive.endpoint.address.is_unspecified()) return Drop::kBadAddress;
  const auto contains = [&](const Prefix& p) { return p.contains(alive.endpoint.address); };
  if (!config_.cidrs_allowed.empty() && std::ranges::none_of(config_.cidrs_allowed, contains)) {
    return Drop::kBadAddress;
  }
  return std::nullopt;
}

// Checks whether a known member may change its address.
Membership::AddressCheck Membership::check_address(Instant now, const Member& member,
                                                   const Alive& alive,
                                                   const AliveOptions& options) const {
  if (member.endpoint == alive.endpoint) return AddressCheck::kSame;
  if (is_self(member)) return AddressCheck::kConflict;
  if (options.move_verified || member.state == State::kLeft) return AddressCheck::kTakeover;
  const Nanoseconds reclaim = config_.dead_node_reclaim_time;
  const bool reclaimable = reclaim > 0ns && now - member.since > reclaim;
  if (member.state == State::kDead && reclaimable) return AddressCheck::kTakeover;
  // A higher incarnation from a new address may come from a member that moved or from an impostor,
  // so probe the old address first. memberlist simply drops such a message.
  if (is_newer(alive.incarnation, member.incarnation)) return AddressCheck::kDisputed;
  return AddressCheck::kConflict;
}

Membership::Outcome Membership::apply(Instant now, const Alive& alive, AliveOptions options) {
  Member* member = table_.find(alive.node);
  // A delayed alive message of ours must not bring us back after we announced that we leave.
  if (leaving_ && member == self_) return Outcome::kDropped;
  if (const auto drop = validate(alive)) {
    count_drop(*drop);
    return Outcome::kDropped;
  }
  if (member == nullptr) {
    if (table_.size() >= config_.members_max) {
      count_drop(Drop::kTableFull);
      return Outcome::kDropped;
    }
    member = &table_.insert(alive.node);
    member->endpoint = alive.endpoint;
    if (config_.incarnations_wrap) member->incarnation = Incarnation(alive.incarnation.value() - 1);
  }
  const AddressCheck address = check_address(now, *member, alive, options);
  if (address == AddressCheck::kDisputed) return Outcome::kDisputed;
  if (address == AddressCheck::kConflict) {
    events_.push_back(Conflict{member->info(), alive.endpoint});
    return Outcome::kDropped;
  }
  // memberlist would have removed a retired member, and so would accept any incarnation.
  const bool any_incarnation =
      address == AddressCheck::kTakeover || member->retired || member->is_presumed;
  if (!is_self(*member)) {
    if (!any_incarnation && !is_newer(alive.incarnation, member->incarnation))
      return Outcome::kDropped;
    accept_alive(now, *member, alive);
    return Outcome::kAccepted;
  }
  if (is_newer(self_->incarnation, alive.incarnation)) return Outcome::kDropped;
  const bool same = alive.incarnation == self_->incarnation && equal(alive.meta, self_->meta) &&
                    alive.vsn == self_->vsn;
  if (!same) refute(alive.incarnation, "");
  return Outcome::kAccepted;
}

void Membership::accept_alive(Instant now, Member& member, const Alive& alive) {
  const bool changed = !equal(member.meta, alive.meta) || member.endpoint != alive.endpoint;
  broadcast(alive);
  table_.revive(member);
  member.is_presumed = false;
  member.incarnation = alive.incarnation;
  member.endpoint = alive.endpoint;
  member.meta = to_vector(alive.meta);
  member.vsn = alive.vsn;
  const State before = member.state;
  mark_alive(now, member);
  if (before == State::kDead || before == State::kLeft) {
    ++join_count_;
    events_.push_back(Joined{member.info()});
    return;
  }
  if (before == State::kSuspect) events_.push_back(SuspicionCleared{member.info()});
  if (changed) events_.push_back(Updated{member.info()});
}

void Membership::presume_alive(Instant now, Member& member) {
  if (member.state == State::kSuspect) {
    mark_alive(now, member);
    return events_.push_back(SuspicionCleared{member.info()});
  }
  const bool was_retired = member.retired;
  accept_alive(now, member, member.alive());
  member.is_presumed = was_retired;
}

void Membership::mark_alive(Instant now, Member& member) {
  suspicions_.stop(member.name);
  member.suspicion.reset();
  member.suspected_by.clear();
  member.reason = SuspicionSource::kNone;
  member.reconnect_attempts = 0;
  if (member.state == State::kAlive) return;
  member.state = State::kAlive;
  member.since = now;
}

// As in memberlist's suspectNode, expect no confirmations if the cluster is too small.
SuspicionOptions Membership::suspicion_options() const {
  const std::size_t n = table_.active_count();
  std::size_t k = config_.suspicion_mult > 2 ? config_.suspicion_mult - 2 : 0;
  if (star_ || n < 2 || n - 2 < k) k = 0;
  const Nanoseconds min = suspicion_timeout(config_.suspicion_mult, n, config_.probe_interval);
  return {.confirmations = k, .min = min, .max = min * config_.suspicion_max_timeout_mult};
}

void Membership::mark_suspect(Instant now, Member& member, std::string_view from,
                              SuspicionSource reason) {
  member.state = State::kSuspect;
  member.since = now;
  member.reason = reason;
  member.suspicion = std::make_unique<Suspicion>(now, suspicion_options(), from);
  suspicions_.set(member.name, member.suspicion->deadline());
  events_.push_back(Suspected{member.info(), std::string(from)});
}

void Membership::confirm(Member& member, const Suspect& suspect) {
  if (!member.suspicion->confirm(suspect.from)) return;
  suspicions_.set(member.name, member.suspicion->deadline());
  broadcast(suspect);
}

void Membership::apply(Instant now, const Suspect& suspect, SuspicionSource reason) {
  Member* member = table_.find(suspect.node);
  if (member == nullptr) return count_drop(Drop::kUnknownMember);
  if (is_newer(member->incarnation, suspect.incarnation)) return;
  if (star_ && member != self_ && reason != SuspicionSource::kLocalProbe) return;
  if (member->suspicion) return confirm(*member, suspect);
  if (member->state != State::kAlive) return;
  if (member == self_) return refute(suspect.incarnation, suspect.from);
  if (!star_) broadcast(suspect);
  member->incarnation = suspect.incarnation;
  mark_suspect(now, *member, suspect.from, reason);
}

void Membership::suspect_member(Instant now, Member& member) {
  apply(now, Suspect{member.incarnation, member.name, self_->name}, SuspicionSource::kLocalProbe);
}

void Membership::mark_dead_or_left(Instant now, Member& member, State state) {
  suspicions_.stop(member.name);
  if (member.suspicion) member.suspected_by = member.suspicion->accusers();
  member.suspicion.reset();
  member.state = state;
  member.since = now;
  member.next_reconnect = now + config_.reconnect_interval;
}

void Membership::apply(Instant now, const Dead& dead) {
  Member* member = table_.find(dead.node);
  if (member == nullptr) return count_drop(Drop::kUnknownMember);
  if (is_newer(member->incarnation, dead.incarnation) || member->state == State::kLeft) return;
  // Deviation: memberlist ignores the leave of a failed member, but we would keep redialing it.
  // With an Authenticator, nobody may leave on behalf of another.
  if (member->state == State::kDead && (!dead.is_leave() || config_.authenticator)) return;
  if (member == self_ && !leaving_) return refute(dead.incarnation, dead.from);
  if (!star_ || dead.is_leave()) broadcast(dead);
  member->incarnation = dead.incarnation;
  mark_dead_or_left(now, *member, dead.is_leave() ? State::kLeft : State::kDead);
  if (member == self_) return;
  if (dead.is_leave())
    events_.push_back(Left{member->info()});
  else
    events_.push_back(Failed{member->info(), std::string(dead.from)});
}

Membership::Outcome Membership::apply(Instant now, const NodeState& state) {
  switch (state.state) {
    case State::kAlive: return apply(now, state.alive());
    case State::kLeft: apply(now, Dead{state.incarnation, state.name, state.name}); break;
    case State::kDead:
    case State::kSuspect:
      apply(now, Suspect{state.incarnation, state.name, self_->name}, SuspicionSource::kPushPull);
      break;
  }
  return Outcome::kAccepted;
}

void Membership::refute(Incarnation accused, std::string_view by) {
  if (silent_) {
    accused_ = newest(accused_, accused);
    return;
  }
  self_->incarnation = next_incarnation(newest(self_->incarnation, accused));
  awareness_.apply(+1);
  broadcast(self_->alive());
  // A push/pull does not identify the accuser, so apply() substitutes the local name.
  events_.push_back(Refuted{self_->incarnation, std::string(by == self_->name ? "" : by)});
}

void Membership::leave(Instant now) {
  leaving_ = true;
  apply(now, Dead{self_->incarnation, self_->name, self_->name});
}

void Membership::handle_timeout(Instant now) {
  while (const auto name = suspicions_.take_expired(now)) {
    const Member* member = table_.find(*name);
    GINNEL_ASSERT(member != nullptr);
    apply(now, Dead{member->incarnation, *name, self_->name});
  }
}

void Membership::start_round(Instant now) {
  std::vector<Member*> old;
  for (Member* member : table_.probe_order()) {
    const bool expired = now - member->since > config_.gossip_to_the_dead_time;
    if (member->is_dead_or_left() && expired && member != self_) old.push_back(member);
  }
  for (Member* member : old) table_.retire(*member);
  old.clear();
  for (const auto& [name, member] : table_.all()) {
    if (member->retired && now - member->since > config_.tombstone_timeout)
      old.push_back(member.get());
  }
  for (Member* member : old) reap(*member);
  table_.shuffle();
}

bool Membership::reap(std::string_view name) {
  Member* member = table_.find(name);
  if (member == nullptr || !member->is_dead_or_left() || is_self(*member)) return false;
  reap(*member);
  return true;
}

void Membership::reap(Member& member) {
  events_.push_back(Reaped{member.info()});
  table_.erase(member);
}

void Membership::forget_others(Instant now) {
  std::vector<Member*> others;
  for (const auto& [name, member] : table_.all()) {
    if (!is_self(*member)) others.push_back(member.get());
  }
  for (Member* member : others) {
    if (!member->is_dead_or_left()) {
      mark_dead_or_left(now, *member, State::kLeft);
      events_.push_back(Left{member->info()});
    }
    reap(*member);
  }
  broadcasts_.clear();
}

void Membership::drop(std::string_view name) {
  Member* member = table_.find(name);
  if (member == nullptr || is_self(*member)) return;
  suspicions_.stop(member->name);
  table_.erase(*member);
}

std::size_t Membership::alive_count() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      table_.probe_order(), [](const Member* m) { return m->state == State::kAlive; }));
}

}  // namespace ginnel::swim

// Full state sync over a stream: on join, periodically with a random member, and with failed
// members and seeds to heal partitions.
#include "proto/swim/limits.h"
#include "proto/swim/scaling.h"
#include "proto/swim/swim.h"

namespace ginnel::swim {
namespace {

// Absolute and relative number of joins that triggers an early push/pull. For fewer, it is not
// worth the cost in a large cluster.
constexpr std::size_t kJoinBurstMin = 8;
constexpr std::size_t kJoinBurstDivisor = 16;
// Leaves time for most broadcasts to arrive first.
constexpr Nanoseconds kExpeditedDelayMin = 5s;
constexpr Nanoseconds kExpeditedDelayMax = 10s;

}  // namespace

void Swim::join(Instant now, const Endpoint& to) {
  if (members_.has_left()) {
    // The next cluster may be another one, which must not learn of the previous one.
    timers_.stop(Timer::kLeave);
    seeds_.clear();
    members_.forget_others(now);
    members_.announce_self(now);
  }
  if (seeds_.size() < kSeedsMax) seeds_.insert(to);
  push_pull_with(now, to, {.join = true});
  arm_gossip(now);
}

void Swim::arm_push_pull(Instant now) {
  const std::size_t n = members_.table().active_count();
  timers_.set(Timer::kPushPull, now + push_pull_scaled(config_.push_pull_interval, n) * slowdown());
}

// Schedules an early push/pull, which memberlist does not do. When many members join at once, e.g.
// after a partition, some broadcasts are lost, and the next regular push/pull could be minutes
// away.
void Swim::expedite_push_pull(Instant now) {
  if (star()) return;
  const std::size_t threshold = members_.table().active_count() / kJoinBurstDivisor;
  if (members_.join_count() - joins_at_last_sync_ < std::max(kJoinBurstMin, threshold)) return;
  const auto next = timers_.deadline(Timer::kPushPull);
  if (!next || *next <= now + kExpeditedDelayMax) return;
  timers_.set(Timer::kPushPull, now + rng_.between(kExpeditedDelayMin, kExpeditedDelayMax));
}

void Swim::start_push_pull(Instant now) {
  joins_at_last_sync_ = members_.join_count();
  arm_push_pull(now);
  if (const auto hub = std::exchange(push_pull_hub_, {})) return push_pull_with(now, *hub, {});
  if (star()) return;
  if (const Member* target = pick_live_member()) push_pull_with(now, target->endpoint, {});
}

const Member* Swim::pick_live_member() {
  const auto picked = members_.table().pick_random(1, [&](const Member& m) {
    return !members_.is_self(m) && m.state == State::kAlive && is_reachable(m);
  });
  return picked.empty() ? nullptr : picked[0];
}

// A member that left may have joined another cluster under the same name and address. A seed is the
// exception, because it does not join on its own when it returns. A Topology admits no outsiders.
bool Swim::should_redial(const Member& member) const {
  if (!member.is_dead_or_left() || members_.is_self(member) || !is_reachable(member)) return false;
  const bool has_left = member.state == State::kLeft || (is_leaving_ && is_leaving_(member.name));
  return !has_left || seeds_.contains(member.endpoint) || topology_ != nullptr;
}

// Heals partitions, as serf does. Dialing with probability unreachable / alive yields about one
// attempt per member and interval across the cluster.
void Swim::reconnect(Instant now) {
  const Nanoseconds interval = config_.reconnect_interval * slowdown();
  timers_.set(Timer::kReconnect, now + rng_.between(interval * 3 / 4, interval * 5 / 4));
  if (star()) return;
  std::vector<Member*> due;
  std::size_t unreachable = 0;
  for (const auto& [name, member] : members_.table().all()) {
    if (!should_redial(*member)) continue;
    ++unreachable;
    if (member->next_reconnect <= now) due.push_back(member.get());
  }
  if (due.empty() || members_.has_left()) return;
  const auto alive = std::ranges::count_if(members_.table().probe_order(), [&](const Member* m) {
    return m->state == State::kAlive && is_reachable(*m);
  });
  const double attempts =
      static_cast<double>(unreachable) / std::max(static_cast<double>(alive), 1.0);
  if (!rng_.chance(attempts)) return;
  Member& target = *due[rng_.index(due.size())];
  const int doublings = std::min<int>(++target.reconnect_attempts, 20);
  target.next_reconnect =
      now + std::min(interval * (1 << doublings), config_.reconnect_backoff_max);
  redial(now, target.name, target.endpoint);
}

// Pings by name first: the address may now belong to another cluster, which a join would merge with
// ours.
void Swim::redial(Instant now, std::string_view name, const Endpoint& at) {
  const Member* known = members_.table().find(name);
  (void)open_stream(now, at, encode(make_ping(next_seq(), name)), ReconnectPing{},
                    known ? seal_options_for(*known).encryption_version : std::uint8_t{1});
}

void Swim::push_pull_with(Instant now, const Endpoint& to, PushPull purpose) {
  const auto id = add_stream(now, to, purpose);
  if (!id) {
    if (purpose.join) events_.push_back(JoinFailed{to, JoinError::kBusy, "too many streams"});
  } else if (delegate_.has_state) {
    request_state(streams_.at(*id), purpose.join);
  } else {
    dial(*id, local_state(purpose.join, {}), 1);
  }
}

void Swim::request_state(Stream& stream, bool join) {
  stream.awaits_state = join;
  events_.push_back(StateRequest{join});
}

void Swim::provide_state(Instant now, bool join, ConstBytes state) {
  std::vector<StreamId> waiting;
  for (const auto& [id, stream] : streams_) {
    if (stream.awaits_state == join) waiting.push_back(id);
  }
  for (const StreamId id : waiting) {
    Stream& stream = streams_.at(id);
    stream.awaits_state.reset();
    if (std::holds_alternative<Inbound>(stream.purpose))
      answer_push_pull(now, id, stream, state);
    else
      dial(id, local_state(join, state), 1);
  }
  arm_gossip(now);
}

// As in memberlist, responds with the pre-merge state and echoes the Join flag.
void Swim::answer_push_pull(Instant now, StreamId id, Stream& stream, ConstBytes app_state) {
  const ConstBytes body = stream.reader.body();
  const auto remote = PushPullReader::parse(body);
  if (!remote) return reject_stream(now, id, remote.error());
  maybe_adopt_versions(now, *remote, Initiator::kRemote);
  reply(id, local_state(remote->header().join, app_state));
  handle_remote_state(now, *remote, body, {stream.peer});
  close_stream(id);
}

// If both parts together are too large, the application's part is left out.
ByteVector Swim::local_user_state(ConstBytes app_state) const {
  ByteVector out = user_state_ ? user_state_() : ByteVector();
  if (out.size() > kStreamBytesMax) out.clear();
  if (delegate_.has_state && out.size() + app_state.size() <= kStreamBytesMax)
    out.insert(out.end(), app_state.begin(), app_state.end());
  return out;
}

// Omits retired members, which memberlist would have removed. With heartbeats off it also omits the
// local member, whose entry would eventually look like a rejoin. In a Star it omits all others.
ByteVector Swim::local_state(bool join, ConstBytes app_state) const {
  ByteVector out;
  const ByteVector user_state = local_user_state(app_state);
  const Member* const self = &members_.self();
  using Members = std::span<const Member* const>;
  const Members order = star() ? Members(&self, 1) : Members(members_.table().probe_order());
  const bool silent = members_.is_silent();
  write(PushPullHeader{join, order.size() - (silent ? 1 : 0), user_state.size()}, out);
  for (const Member* m : order) {
    if (silent && members_.is_self(*m)) continue;
    write(NodeState{m->name, m->endpoint, m->meta, m->incarnation, m->state, m->vsn}, out);
  }
  out.insert(out.end(), user_state.begin(), user_state.end());
  return out;
}

// memberlist's verifyProtocol, over the union of the local and remote members.
Result<void, std::string> Swim::verify_protocol(const PushPullReader& remote) const {
  std::vector<MemberVersion> entries;
  PushPullReader reader = remote;
  while (const auto node = reader.next()) {
    entries.push_back({node->name, node->vsn, node->state == State::kAlive});
  }
  if (star()) {  // whose members all have our versions
    entries.push_back({config_.name, config_.vsn, true});
    return check_versions(entries);
  }
  for (const Member* m : members_.table().probe_order()) {
    entries.push_back({m->name, m->vsn, m->state == State::kAlive});
  }
  return check_versions(entries);
}

void Swim::handle_remote_state(Instant now, const PushPullReader& remote, ConstBytes body,
                               const MergeOrigin& origin) {
  if (origin.is_local_join) {
    // If we adopt new versions, the peer has rejected our request, so retry.
    const Vsn before = config_.vsn;
    maybe_adopt_versions(now, remote, Initiator::kLocal);
    if (config_.vsn != before) return push_pull_with(now, origin.peer, {.join = true});
    if (auto holder = find_name_conflict(now, remote)) {
      return probe_name_holder(now, *std::move(holder), origin.peer);
    }
  }
  if (const auto verified = verify_protocol(remote); !verified) {
    return reject_merge(origin, JoinError::kVersionMismatch,
                        verified.error() + "; local node supports " + format_ranges(config_.vsn));
  }
  if (!config_.approve_merge || !remote.header().join) {
    merge(now, origin.peer, remote);
    if (origin.is_local_join) finish_join(origin.peer);
    return;
  }
  std::size_t pending_bytes = body.size();
  for (const auto& [id, pending] : pending_merges_) pending_bytes += pending.body.size();
  if (pending_merges_.size() == kPendingMergesMax || pending_bytes > kStreamsBufferedMax) {
    count_drop(Drop::kQueueFull);
    return reject_merge(origin, JoinError::kBusy, "too many merges await approval");
  }
  const ApprovalId id(++last_approval_id_);
  MergeApprovalRequest request{.id = id};
  PushPullReader reader = remote;
  while (const auto node = reader.next())
    request.members.push_back(MemberInfo::from(node->alive(), node->state, now));
  pending_merges_.emplace(id, PendingMerge{to_vector(body), origin});
  events_.push_back(std::move(request));
}

void Swim::finish_join(const Endpoint& via) {
  vacated_.reset();
  events_.push_back(JoinDone{via});
}

void Swim::resolve_merge(Instant now, ApprovalId id, bool accept) {
  const auto it = pending_merges_.find(id);
  if (it == pending_merges_.end()) return;
  const PendingMerge pending = std::move(it->second);
  pending_merges_.erase(it);
  if (!accept)
    return reject_merge(pending.origin, JoinError::kVetoed, "rejected by the application");
  merge(now, pending.origin.peer, *PushPullReader::parse(pending.body));
  if (pending.origin.is_local_join) finish_join(pending.origin.peer);
  arm_gossip(now);
}

// Adopts the versions of the first live member contacted. If we have delegate versions and an
// inbound joiner has none, wait a second: it may be a Ginnel member that will adopt ours from the
// response.
void Swim::maybe_adopt_versions(Instant now, const PushPullReader& remote, Initiator initiator) {
  constexpr Nanoseconds kAdoptDelay = 1s;
  if (!adopting_) return;
  if (config_.adopt_versions == Config::Adoption::kOnOwnJoin &&
      (initiator == Initiator::kRemote || has_our_versions(remote)))
    return;
  PushPullReader reader = remote;
  while (const auto node = reader.next()) {
    if (node->state != State::kAlive || node->vsn == kNoVsn) continue;
    if (node->name == config_.name) continue;
    if (initiator == Initiator::kLocal || config_.vsn.d_max == 0 || node->vsn.d_max != 0) {
      return adopt_versions(now, node->vsn);
    }
    to_adopt_ = node->vsn;
    timers_.set(Timer::kAdopt, now + kAdoptDelay);
    return;
  }
}

bool Swim::has_our_versions(PushPullReader remote) const {
  while (const auto node = remote.next()) {
    const bool is_other = node->state == State::kAlive && node->name != config_.name;
    if (is_other && node->vsn.d_max == config_.vsn.d_max) return true;
  }
  return false;
}

void Swim::adopt_versions(Instant now, const Vsn& theirs) {
  adopting_ = false;
  Vsn vsn = config_.vsn;
  vsn.d_min = theirs.d_min;
  vsn.d_max = theirs.d_max;
  vsn.d_cur = theirs.d_cur;
  if (vsn == config_.vsn) return;
  const bool changes_protocol = vsn.d_max != config_.vsn.d_max;
  config_.vsn = vsn;
  // The new protocol would misread the messages of the old one.
  if (changes_protocol) user_broadcasts_.clear();
  probe_piggyback_ = nullptr;
  members_.announce_self(now);
  arm_gossip(now);
  events_.push_back(VersionsAdopted{vsn});
}

std::optional<MemberInfo> Swim::find_name_conflict(Instant now,
                                                   const PushPullReader& remote) const {
  PushPullReader reader = remote;
  while (const auto node = reader.next()) {
    const bool is_live = node->state == State::kAlive || node->state == State::kSuspect;
    if (!is_live || node->name != config_.name || node->endpoint == config_.advertise) continue;
    if (node->endpoint == vacated_) continue;
    return MemberInfo::from(node->alive(), node->state, now);
  }
  return std::nullopt;
}

// A rebuilt host may rejoin from a new address before its old one is declared dead, so ping the old
// address. Do so only once per join, or peers could redirect us indefinitely.
void Swim::probe_name_holder(Instant now, MemberInfo holder, const Endpoint& via) {
  if (vacated_) {
    events_.push_back(NameTaken{std::move(holder), via});
    return;
  }
  const Endpoint at = holder.endpoint;
  const ByteVector ping = encode(make_ping(next_seq(), config_.name));
  const auto stream = open_stream(now, at, ping, NameConflictCheck{holder, via}, 1);
  if (stream)
    stream_deadlines_.set(*stream, now + config_.probe_interval);
  else
    events_.push_back(NameTaken{std::move(holder), via});
}

// The previous holder is unresponsive, so supersede its incarnation and join again.
void Swim::claim_name(Instant now, const NameConflictCheck& check) {
  vacated_ = check.holder.endpoint;
  members_.announce_above(now, check.holder.incarnation);
  push_pull_with(now, check.via, {.join = true});
}

void Swim::reject_merge(const MergeOrigin& origin, JoinError error, std::string reason) {
  if (origin.is_local_join)
    events_.push_back(JoinFailed{origin.peer, error, std::move(reason)});
  else
    events_.push_back(MergeRejected{origin.peer, std::move(reason), error});
}

void Swim::merge(Instant now, const Endpoint& from, PushPullReader remote) {
  const bool join = remote.header().join;
  // A join through our own address reveals no cluster.
  for (PushPullReader reader = remote; adopting_;) {
    const auto node = reader.next();
    if (!node) break;
    adopting_ = node->name == config_.name;
  }
  const ConstBytes user_state = remote.user_state();
  while (const auto node = remote.next()) {
    if (node->state == State::kAlive) {
      handle_alive(now, from, node->alive());
    } else if (!admits(node->name, node->endpoint)) {
      count_drop(Drop::kNotAdmitted);
    } else if (accepts_update(from, node->name)) {
      members_.apply(now, *node);
    }
  }
  if (!user_state.empty()) events_.push_back(RemoteState{to_vector(user_state), join});
}

}  // namespace ginnel::swim

#include "proto/swim/serf/serf.h"

#include "proto/swim/serf/user_state.h"

namespace ginnel::swim::serf {
namespace {

// How long to wait for a missing leave intent before broadcasting one on the member's behalf. The
// jitter scales with the cluster size, so that only one or two members do so.
constexpr Nanoseconds kIntentGrace = 2s;
constexpr Nanoseconds kIntentJitterPerMember = 500ms;
constexpr Nanoseconds kIntentJitterMax = 60s;
constexpr Nanoseconds kSignatureSkewMax = 5min;

ByteVector event_signing_input(const UserEvent& event, SignedEvent envelope) {
  envelope.signature = {};
  return encode(UserEvent{event.ltime, event.name, envelope.bytes(), false});
}

}  // namespace

Serf::Serf(Swim& swim, Rng rng)
    : swim_(swim), rng_(rng.fork("serf")), coordinates_(rng.fork("coordinates")) {}

void Serf::start(Instant now) {
  started_ = now;
  swim_.set_ack_payload(to_payload(coordinates_.coordinate()));
  swim_.set_user_digest([this] { return events_seen_.clock().time(); });
  swim_.set_leave_intents([this](std::string_view name) { return is_leaving(name); });
  swim_.set_user_state([this] { return user_state(); });
  announce_join(now);
}

void Serf::emit(SerfEvent event) {
  if (events_.size() >= kEventsMax && !std::holds_alternative<QueryDone>(event))
    return count_drop();
  events_.push_back(std::move(event));
}

std::optional<SerfEvent> Serf::poll_event() {
  if (events_.empty()) return std::nullopt;
  SerfEvent out = std::move(events_.front());
  events_.pop_front();
  return out;
}

void Serf::broadcast(Instant now, ConstBytes message) {
  if (!swim_.broadcast(now, "", message)) count_drop();
}

// memberlist does not forward user broadcasts, so serf rebroadcasts every new message.
void Serf::rebroadcast(Instant now, ConstBytes message) {
  if (swim_.forwards()) broadcast(now, message);
}

bool Serf::handle(Instant now, const swim::Event& event) {
  if (const auto* message = std::get_if<UserMessage>(&event)) {
    handle_message(now, message->from, message->bytes);
    return true;
  }
  if (const auto* state = std::get_if<RemoteState>(&event)) {
    merge_remote_state(now, *state);
    return true;
  }
  if (const auto* ack = std::get_if<AckPayload>(&event)) {
    const auto other = from_payload(ack->bytes);
    if (!other) {
      count_drop();
      return true;
    }
    coordinates_.update(ack->name, *other, ack->rtt);
    swim_.set_ack_payload(to_payload(coordinates_.coordinate()));
    return true;
  }
  if (const auto* joined = std::get_if<Joined>(&event)) {
    intents_.clear_leaving(joined->member.name);
    missing_intents_.stop(joined->member.name);
    state_changed_ = true;
  } else if (const auto* reaped = std::get_if<Reaped>(&event)) {
    intents_.remove(reaped->member.name);
    coordinates_.forget(reaped->member.name);
    missing_intents_.stop(reaped->member.name);
    state_changed_ = true;
  } else if (std::holds_alternative<JoinDone>(event)) {
    announce_join(now);
  } else if (const auto* left = std::get_if<Left>(&event)) {
    await_leave_intent(now, left->member.name);
    state_changed_ = true;
  } else if (std::holds_alternative<Failed>(event)) {
    state_changed_ = true;
  }
  return false;
}

void Serf::handle_message(Instant now, const Endpoint& from, ConstBytes message) {
  if (message.empty()) return count_drop();
  const ConstBytes body = message.subspan(1);
  const auto dispatch = [&](const auto& parsed, auto&& handler) {
    if (parsed && limit_.allows(now, parsed->ltime))
      handler(*parsed);
    else
      count_drop();
  };
  switch (static_cast<Type>(message[0])) {
    case Type::kJoin:
      return dispatch(JoinIntent::parse(body),
                      [&](const auto& m) { handle_join(now, m, message); });
    case Type::kLeave:
      return dispatch(LeaveIntent::parse(body),
                      [&](const auto& m) { receive_leave(now, from, m, message); });
    case Type::kUserEvent:
      return dispatch(UserEvent::parse(body), [&](const auto& m) {
        if (apply_event(now, from, m)) rebroadcast(now, message);
      });
    case Type::kQuery:
      return dispatch(Query::parse(body),
                      [&](const auto& m) { receive_query(now, from, m, message); });
    case Type::kQueryResponse:
      return dispatch(QueryResponse::parse(body),
                      [&](const auto& m) { receive_response(now, from, m); });
    case Type::kRelay: return handle_relay(body);
    default: count_drop();
  }
}

// ---- intents ----

void Serf::announce_join(Instant now) {
  const JoinIntent intent{intents_.clock().tick(), local_name()};
  intents_.apply(intent);
  state_changed_ = true;
  broadcast(now, encode(intent));
}

void Serf::announce_leave(Instant now) {
  leaving_ = true;
  const LeaveIntent intent{intents_.clock().tick(), local_name()};
  intents_.apply(intent);
  state_changed_ = true;
  ByteVector message = encode(intent);
  append_signature(authenticator(), ClaimType::kLeave, message);
  broadcast(now, message);
}

// An intent may precede its member's alive message, but unknown names must be bounded.
bool Serf::can_track_intent(std::string_view name) const {
  return intents_.all().size() < swim_.member_count() + kEarlyIntentsMax || swim_.member(name);
}

void Serf::handle_join(Instant now, const JoinIntent& intent, ConstBytes message) {
  if (!can_track_intent(intent.node) || !intents_.apply(intent)) return;
  state_changed_ = true;
  if (swim_.forwards_updates()) broadcast(now, message);
}

// Serf lets any member force a leave. With an Authenticator, only the member itself may.
void Serf::receive_leave(Instant now, const Endpoint& from, const LeaveIntent& intent,
                         ConstBytes message) {
  const SignedMessage part = split_signature(message);
  const bool verified =
      intent.node == local_name() || swim_.verify(now, {.type = ClaimType::kLeave,
                                                        .member = intent.node,
                                                        .from = from,
                                                        .content = part.content,
                                                        .signature = part.signature});
  if (!verified) return count_drop();
  if (apply_leave(now, intent) && swim_.forwards_updates()) broadcast(now, message);
}

// Returns true if the intent should be rebroadcast.
bool Serf::apply_leave(Instant now, const LeaveIntent& intent) {
  if (intent.node == local_name() && !leaving_) {
    intents_.clock().witness(intent.ltime);
    announce_join(now);  // refute it
    return false;
  }
  if (!can_track_intent(intent.node) || !intents_.apply(intent)) return false;
  state_changed_ = true;
  const auto member = swim_.member(intent.node);
  if (member && member->state == State::kDead) emit(ForceLeft{std::string(intent.node)});
  if (intent.prune) swim_.reap(intent.node);
  return true;
}

// Merges a live member's status from a push/pull. Our own may stem from an earlier incarnation and
// be newer than our join intent, if we joined through a member with a lagging clock. Re-announce
// then, or our eventual leave would look stale.
void Serf::merge_status(Instant now, const JoinIntent& intent) {
  // Otherwise members would pass the names of forgotten members back and forth forever.
  if (authenticator() != nullptr && !authenticator()->is_member(intent.node)) return;
  const bool is_new = can_track_intent(intent.node) && intents_.apply(intent);
  if (is_new && intent.node == local_name() && !leaving_) announce_join(now);
}

// Schedules a leave intent on behalf of a member that left without a current one. Otherwise Serf
// agents would report the member as failed and redial it for a day.
void Serf::await_leave_intent(Instant now, const std::string& name) {
  if (authenticator() != nullptr || intents_.is_leaving(name) ||
      missing_intents_.size() >= kMissingIntentsMax)
    return;
  const auto members = static_cast<std::int64_t>(swim_.alive_count());
  const Nanoseconds jitter = std::min(kIntentJitterPerMember * members, kIntentJitterMax);
  missing_intents_.set(name, now + kIntentGrace + rng_.between(0ns, jitter));
}

void Serf::force_leave(Instant now, const std::string& name) {
  const auto member = swim_.member(name);
  const bool is_gone = member && (member->state == State::kDead || member->state == State::kLeft);
  if (!is_gone || intents_.is_leaving(name)) return;
  const LeaveIntent intent{intents_.clock().tick(), name};
  apply_leave(now, intent);
  broadcast(now, encode(intent));
}

// ---- authorization ----

std::uint64_t Serf::unix_seconds(Instant at) const {
  return static_cast<std::uint64_t>(std::max(Nanoseconds(at.ns + wall_offset_ns_), 0ns) / 1s);
}

// The deduplication buffers do not survive a restart, so an older signature may be a replay.
bool Serf::may_deliver(Instant now, Access access, std::uint64_t signed_at) {
  if (authenticator() == nullptr) return true;
  if (signed_at < unix_seconds(started_ + clock_lag_ - kSignatureSkewMax)) access.from = {};
  return authenticator()->allow_delivery(now, access);
}

// ---- events ----

Result<void, Drop> Serf::event(Instant now, std::string_view name, ConstBytes payload,
                               bool coalesce) {
  if (name.size() + payload.size() > kEventBytesMax) return Fail(Drop::kTooLarge);
  UserEvent event{events_seen_.clock().tick(), name, payload, coalesce};
  const ByteVector wire_payload = sign_event(now, event);
  event.payload = wire_payload;
  if (!events_seen_.add(event)) return {};
  state_changed_ = true;
  emit(EventReceived{std::string(name), to_vector(payload), event.ltime});
  broadcast(now, encode(event));
  return {};
}

ByteVector Serf::sign_event(Instant now, const UserEvent& event) const {
  if (authenticator() == nullptr) return to_vector(event.payload);
  SignedEvent envelope{{}, unix_seconds(now), local_name(), event.payload};
  const ByteVector signature =
      authenticator()->sign(ClaimType::kEvent, event_signing_input(event, envelope));
  envelope.signature = signature;
  return envelope.bytes();
}

// Returns nullopt for a forgery. The sender is empty if the event is unsigned or from an unknown
// member.
std::optional<SignedEvent> Serf::verify_event(Instant now, const Endpoint& from,
                                              const UserEvent& event) {
  const auto envelope = SignedEvent::parse(event.payload);
  if (authenticator() == nullptr || !envelope) return SignedEvent{{}, 0, {}, event.payload};
  if (!authenticator()->is_member(envelope->sender))
    return SignedEvent{{}, envelope->signed_at, {}, envelope->payload};
  const bool verified = swim_.verify(now, {.type = ClaimType::kEvent,
                                           .member = envelope->sender,
                                           .from = from,
                                           .content = event_signing_input(event, *envelope),
                                           .signature = envelope->signature});
  return verified ? std::optional(*envelope) : std::nullopt;
}

// Returns true if the event should be passed on, even though the rules may deny it to this member.
bool Serf::apply_event(Instant now, const Endpoint& from, const UserEvent& event) {
  if (events_seen_.contains(event)) return false;
  const auto look_up_sender = [&] {
    if (const auto claimed = SignedEvent::parse(event.payload))
      authenticator()->look_up(claimed->sender);
    return false;
  };
  const auto envelope = verify_event(now, from, event);
  if (!envelope) {
    count_drop();
    return look_up_sender();
  }
  const bool is_allowed = may_deliver(
      now, {ClaimType::kEvent, event.name, envelope->sender, local_name()}, envelope->signed_at);
  // A recent event may have overtaken its sender's certificate, so a later copy gets another
  // chance.
  if (!is_allowed && envelope->sender.empty() &&
      envelope->signed_at > unix_seconds(now + clock_lag_ - kSignatureSkewMax))
    return look_up_sender();
  if (!events_seen_.add(event)) return false;
  state_changed_ = true;
  if (is_allowed)
    emit(EventReceived{std::string(event.name), to_vector(envelope->payload), event.ltime});
  return true;
}

// ---- push/pull ----

const ByteVector& Serf::user_state() {
  if (!std::exchange(state_changed_, false)) return user_state_;
  UserState state;
  state.ltime = intents_.clock().time();
  state.event_ltime = events_seen_.clock().time();
  state.query_ltime = queries_seen_.clock().time();
  for (const auto& [name, status] : intents_.all()) {
    if (swim_.star()) break;  // the hubs report who has left
    state.status_ltimes.emplace_back(name, status.ltime);
    const auto member = status.leaving ? swim_.member(name) : std::nullopt;
    if (member && (member->state == State::kDead || member->state == State::kLeft))
      state.left_members.push_back(name);
  }
  for (const auto& [index, slot] : events_seen_.slots()) state.events.push_back(slot);
  user_state_ = encode(state);
  return user_state_;
}

// `remote_time` is the peer's next, still unused time.
void Serf::witness_remote(Instant now, LamportClock& clock, Ltime remote_time) {
  if (remote_time > 0 && limit_.allows(now, remote_time)) clock.witness(remote_time - 1);
}

// Follows MergeRemoteState in delegate.go: clocks, then left members, then the rest. Items with
// implausible times are skipped.
void Serf::merge_remote_state(Instant now, const RemoteState& remote) {
  auto state = UserState::parse(remote.bytes);
  if (!state) return count_drop();
  std::erase_if(state->status_ltimes, [&](const auto& s) { return !limit_.allows(now, s.second); });
  std::erase_if(state->events, [&](const auto& s) { return !limit_.allows(now, s.ltime); });
  witness_remote(now, intents_.clock(), state->ltime);
  witness_remote(now, events_seen_.clock(), state->event_ltime);
  witness_remote(now, queries_seen_.clock(), state->query_ltime);
  state_changed_ = true;
  const std::set<std::string_view> left(state->left_members.begin(), state->left_members.end());
  for (const auto& [name, ltime] : state->status_ltimes) {
    const bool is_authorized = authenticator() == nullptr || name == local_name();
    if (left.contains(name) && is_authorized) apply_leave(now, {ltime, name});
  }
  for (const auto& [name, ltime] : state->status_ltimes) {
    if (!left.contains(name)) merge_status(now, {ltime, name});
  }
  // Like `serf agent` without -replay, ignore events from before our join.
  const bool has_join_time = remote.join && limit_.allows(now, state->event_ltime);
  if (has_join_time && !std::exchange(joined_, true)) events_seen_.set_min_time(state->event_ltime);
  std::vector<UserEvent> new_events;
  for (const EventBuffer::Slot& slot : state->events) {
    for (const SeenEvent& seen : slot.events) {
      const UserEvent event{slot.ltime, seen.name, seen.payload, true};
      if (apply_event(now, {}, event)) new_events.push_back(event);
    }
  }
  // Unlike serf, rebroadcast events learned from a push/pull, since we will now drop their gossip
  // as duplicate. Otherwise the nodes behind a hub could miss them.
  for (const UserEvent& event :
       std::span(new_events).last(std::min(new_events.size(), kRebroadcastEventsMax)))
    rebroadcast(now, encode(event));
}

void Serf::handle_timeout(Instant now) {
  while (const auto key = deadlines_.take_expired(now)) end_query(*key);
  while (const auto name = missing_intents_.take_expired(now)) force_leave(now, *name);
}

}  // namespace ginnel::swim::serf

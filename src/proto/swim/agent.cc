#include "proto/swim/agent.h"

#include "proto/swim/limits.h"
#include "proto/swim/metadata/limits.h"
#include "proto/swim/msgpack.h"

namespace ginnel::swim {
namespace {

// What Debian's serf 0.9.4 announces (serf.go, ProtocolVersionMin, Max).
constexpr Vsn kSerfVsn{1, 5, 2, 2, 5, 5};
constexpr std::uint8_t kSerfDelegateMin = 2;
// memberlist admits only members with overlapping version ranges. Ginnel's delegate version, 64, is
// far from serf's and from the 0 used without a delegate, so those members are excluded.
constexpr Vsn kGinnelVsn{1, 5, 2, 64, 64, 64};

// Key prefix for tags that overflow memberlist's 512-byte metadata.
constexpr std::string_view kTagPrefix = "tag/";

// The leave intent must propagate first, or serf reports the member as failed (LeavePropagateDelay
// in serf.go).
constexpr Nanoseconds kLeavePropagateDelay = 1s;
constexpr Nanoseconds kLeaveTimeout = 5s;  // in total

AppProtocol app_for_vsn(const Vsn& vsn) {
  if (vsn.d_max == kGinnelVsn.d_max) return AppProtocol::kGinnel;
  return vsn.d_max >= kSerfDelegateMin ? AppProtocol::kSerf : AppProtocol::kNone;
}

AppProtocol initial_app(const AgentConfig& config) {
  return config.app.value_or(config.tags.empty() ? AppProtocol::kNone : AppProtocol::kSerf);
}

}  // namespace

Config Agent::swim_config(AgentConfig config) {
  const AppProtocol app = initial_app(config);
  Config out = std::move(config.swim);
  if (app == AppProtocol::kSerf) out.vsn = kSerfVsn;
  if (app == AppProtocol::kGinnel) out.vsn = kGinnelVsn;
  out.adopt_versions = !config.app             ? Config::Adoption::kOnAnyContact
                       : config.adopts_on_join ? Config::Adoption::kOnOwnJoin
                                               : Config::Adoption::kNever;
  return out;
}

Agent::Agent(AgentConfig config, Rng rng)
    : authenticator_(config.swim.authenticator),
      app_(initial_app(config)),
      tags_(config.tags),
      meta_(config.meta),
      swim_(
          [&] {
            Config swim = swim_config(config);
            swim.meta = local_meta();
            return swim;
          }(),
          rng.fork("swim")),
      serf_(swim_, rng.fork("serf")),
      metadata_(swim_, rng.fork("metadata")) {}

ByteVector Agent::local_meta() const {
  if (meta_) return *meta_;
  if (tags_.empty() && app_ == AppProtocol::kNone) return {};
  return encode_meta(tags_);
}

// Returns as many tags as fit in the node metadata, in name order.
serf::Tags Agent::inline_tags(const serf::Tags& tags) const {
  const std::size_t limit = kMetaBytesMax - (authenticator_ == nullptr ? 0 : kSignatureBytes);
  serf::Tags out;
  for (const auto& [name, value] : tags) {
    serf::Tags candidate = out;
    candidate.emplace(name, value);
    if (serf::encode_tags(candidate).size() <= limit) out = std::move(candidate);
  }
  return out;
}

ByteVector Agent::encode_meta(const serf::Tags& tags) const {
  if (app_ != AppProtocol::kGinnel) return serf::encode_tags(tags);
  ByteVector out = serf::encode_tags(inline_tags(tags));
  append_signature(authenticator_, ClaimType::kTags, out);
  return out;
}

void Agent::start(Instant now) {
  swim_.start(now);
  if (uses_serf(app_)) serf_.start(now);
  if (app_ == AppProtocol::kGinnel) {
    metadata_.start(now);
    (void)publish_overflow_tags(now, tags_);
  }
  process_events(now);
}

void Agent::join(Instant now, const Endpoint& to) {
  if (std::exchange(leaving_, false)) {
    timers_.stop(Timer::kLeavePropagate);
    serf_.cancel_leave();
  }
  await_sync(now);
  swim_.join(now, to);
  process_events(now);
}

void Agent::leave(Instant now) {
  if (std::exchange(leaving_, true)) return;
  if (uses_serf(app_) && swim_.alive_count() > 1) {
    metadata_.hand_over(now);
    serf_.announce_leave(now);
    timers_.set(Timer::kLeavePropagate, now + kLeavePropagateDelay);
  } else {
    swim_.leave(now, kLeaveTimeout);
  }
  process_events(now);
}

void Agent::force_leave(Instant now, const std::string& name) {
  const auto known = member(name);
  if (!known || known->state != State::kDead) return;
  if (uses_serf(app_))
    serf_.force_leave(now, name);
  else
    swim_.mark_left(now, name);
  process_events(now);
}

void Agent::redial(Instant now, std::string_view name, const Endpoint& at) {
  await_sync(now);
  swim_.redial(now, name, at);
  process_events(now);
}

Result<void, Drop> Agent::set_tags(Instant now, serf::Tags tags) {
  const bool is_ginnel = app_ == AppProtocol::kGinnel;
  if (is_ginnel) {
    if (auto result = publish_overflow_tags(now, tags); !result) return result;
  }
  const auto updated = swim_.set_meta(now, encode_meta(tags));
  if (!updated) return updated;
  tags_ = std::move(tags);
  meta_.reset();
  process_events(now);
  return {};
}

Result<void, Drop> Agent::set_meta(Instant now, ConstBytes meta) {
  const auto updated = swim_.set_meta(now, meta);
  if (!updated) return updated;
  meta_ = to_vector(meta);
  tags_.clear();
  process_events(now);
  return {};
}

void Agent::set_member(Instant now, const Endpoint& from, const Alive& alive) {
  swim_.set_member(now, from, alive);
  process_events(now);
}

void Agent::mark_left(Instant now, std::string_view name) {
  swim_.mark_left(now, name);
  process_events(now);
}

void Agent::review_member(Instant now, std::string_view name) {
  swim_.review_member(now, name);
  process_events(now);
}

void Agent::evict_unadmitted(Instant now) {
  swim_.evict_unadmitted(now);
  process_events(now);
}

void Agent::forget(Instant now, std::string_view name) {
  swim_.forget(now, name);
  metadata_.remove_transient(name);
  process_events(now);
}

void Agent::set_heartbeats(Instant now, bool on) {
  swim_.set_heartbeats(now, on);
  process_events(now);
}

void Agent::resolve_alive(Instant now, ApprovalId id, bool accept) {
  swim_.resolve_alive(now, id, accept);
  process_events(now);
}

void Agent::resolve_merge(Instant now, ApprovalId id, bool accept) {
  swim_.resolve_merge(now, id, accept);
  process_events(now);
}

// Stores the tags that inline_tags() omits as shared metadata, and deletes obsolete ones.
Result<void, Drop> Agent::publish_overflow_tags(Instant now, const serf::Tags& tags) {
  const serf::Tags inlined = inline_tags(tags);
  serf::Tags overflow;
  for (const auto& [name, value] : tags) {
    if (inlined.contains(name)) continue;
    const bool fits = !name.empty() && name.size() + kTagPrefix.size() <= metadata::kKeyBytesMax &&
                      value.size() <= metadata::kValueBytesMax;
    if (!fits) return Fail(Drop::kTooLarge);
    overflow.emplace(name, value);
  }
  for (const metadata::Item& item : metadata_.list(local_key(kTagPrefix))) {
    const bool wanted = overflow.contains(item.key.name.substr(kTagPrefix.size()));
    if (!wanted) (void)metadata_.erase(now, item.key);
  }
  for (const auto& [name, value] : overflow) {
    const metadata::Key key = local_key(std::string(kTagPrefix) + name);
    const auto old = metadata_.get(key);
    if (old && as_string_view(old->value) == value) continue;
    if (!metadata_.put(now, key, bytes_of(value))) return Fail(Drop::kTooLarge);
  }
  return {};
}

std::optional<serf::Tags> Agent::member_tags(const MemberInfo& member) const {
  auto out = serf::decode_tags(member.meta);
  if (!out || app_ != AppProtocol::kGinnel) return out;
  const metadata::Key prefix{metadata::Keyspace::kMember, member.name, std::string(kTagPrefix)};
  for (const metadata::Item& item : metadata_.list(prefix)) {
    out->insert_or_assign(item.key.name.substr(kTagPrefix.size()),
                          std::string(as_string_view(item.value)));
  }
  const bool is_signed = !split_signature(member.meta).signature.empty();
  if (authenticator_ != nullptr) authenticator_->apply_certified_tags(member.name, is_signed, *out);
  return out;
}

metadata::Key Agent::local_key(std::string_view name) const {
  return {metadata::Keyspace::kMember, swim_.config().name, std::string(name)};
}

// ---- input ----

void Agent::handle_datagram(Instant now, PathId path, const Endpoint& from, Bytes datagram) {
  swim_.handle_datagram(now, path, from, datagram);
  process_events(now);
}

void Agent::handle_timeout(Instant now) {
  if (timers_.take_expired(Timer::kLeavePropagate, now)) {
    swim_.leave(now, kLeaveTimeout - kLeavePropagateDelay);
  }
  swim_.handle_timeout(now);
  serf_.handle_timeout(now);
  if (app_ == AppProtocol::kGinnel) metadata_.handle_timeout(now);
  process_events(now);
}

std::optional<StreamId> Agent::accept_stream(Instant now, const Endpoint& from) {
  return swim_.accept_stream(now, from);
}

void Agent::handle_stream_data(Instant now, StreamId stream, ConstBytes bytes) {
  swim_.handle_stream_data(now, stream, bytes);
  process_events(now);
}

void Agent::handle_stream_closed(Instant now, StreamId stream, StreamEnd end) {
  swim_.handle_stream_closed(now, stream, end);
  process_events(now);
}

void Agent::process_events(Instant now) {
  while (auto event = swim_.poll_event()) {
    if (!dispatch_to_layers(now, *event)) dispatch(now, *std::move(event));
  }
  while (auto event = serf_.poll_event()) dispatch(*std::move(event));
  while (auto event = metadata_.poll_event()) dispatch(*std::move(event));
  if (metadata_.take_resynced()) events_.emplace_back(metadata::Resynced{});
}

// Returns true if the event was consumed.
bool Agent::dispatch_to_layers(Instant now, const swim::Event& event) {
  if (app_ == AppProtocol::kGinnel) {
    const auto* user = std::get_if<UserMessage>(&event);
    if (user != nullptr && user->bytes.size() > 1 && user->bytes[0] == kUserEnvelope) {
      dispatch(now, UserMessage{to_vector(ConstBytes(user->bytes).subspan(1)), user->reliable,
                                user->from});
      return true;
    }
    if (metadata_.handle(now, event)) return true;
  }
  if (!uses_serf(app_) || !serf_.handle(now, event)) return false;
  if (app_ == AppProtocol::kGinnel) emit_app_payload(event);
  return true;
}

// Under kGinnel, the application's payload follows serf's, which is a type byte and one msgpack
// value.
void Agent::emit_app_payload(const swim::Event& event) {
  const auto trailer = [](ConstBytes bytes) {
    MsgpackReader reader(bytes.subspan(std::min<std::size_t>(bytes.size(), 1)));
    reader.skip_value();
    return reader.error() ? ByteVector() : to_vector(reader.rest());
  };
  if (const auto* state = std::get_if<RemoteState>(&event); state && delegate_.notify_acks) {
    ByteVector bytes = trailer(state->bytes);
    if (!bytes.empty())
      events_.emplace_back(swim::Event(RemoteState{std::move(bytes), state->join}));
  }
  if (const auto* ack = std::get_if<AckPayload>(&event); ack && delegate_.notify_acks) {
    events_.emplace_back(swim::Event(AckPayload{ack->name, ack->rtt, trailer(ack->bytes)}));
  }
}

void Agent::dispatch(Instant now, swim::Event event) {
  if (const auto* adopted = std::get_if<VersionsAdopted>(&event)) return adopt(now, adopted->vsn);
  if (std::holds_alternative<LeaveDone>(event)) {
    events_.emplace_back(LeaveCompleted{});
    return;
  }
  if (auto* failed = std::get_if<Failed>(&event)) {
    MemberInfo info = with_serf_state(failed->member);
    if (info.state == State::kLeft) event = Left{std::move(info)};
  }
  events_.emplace_back(std::move(event));
}

void Agent::dispatch(serf::SerfEvent event) {
  if (const auto* left = std::get_if<serf::ForceLeft>(&event)) {
    if (auto info = member(left->name)) events_.emplace_back(swim::Event(Left{*std::move(info)}));
    return;
  }
  events_.emplace_back(std::move(event));
}

// A change to an overflow tag is also a member update.
void Agent::dispatch(metadata::Changed event) {
  const bool tag = event.key.space == metadata::Keyspace::kMember &&
                   event.key.owner != swim_.config().name && event.key.name.starts_with(kTagPrefix);
  if (tag) {
    auto info = member(event.key.owner);
    if (info) events_.emplace_back(swim::Event(Updated{*std::move(info)}));
  }
  events_.emplace_back(std::move(event));
}

// Re-encodes the node metadata, since serf interprets an empty one as the legacy "role" tag.
void Agent::adopt(Instant now, const Vsn& vsn) {
  const AppProtocol app = app_for_vsn(vsn);
  if (app == app_) return;
  app_ = app;
  install_delegate();
  const ByteVector meta = local_meta();
  if (!equal(meta, swim_.config().meta) && !swim_.set_meta(now, meta)) meta_.reset();
  if (app_ == AppProtocol::kGinnel) {
    metadata_.start(now);
    (void)publish_overflow_tags(now, tags_);
  }
  if (uses_serf(app_)) {
    serf_.start(now);
  } else {
    swim_.set_ack_payload(std::nullopt);
    swim_.set_user_state({});
  }
  events_.emplace_back(AppDetected{app});
}

// ---- output ----

std::optional<AgentEvent> Agent::poll_event() {
  if (events_.empty()) return std::nullopt;
  Event out = std::move(events_.front());
  events_.pop_front();
  return out;
}

std::optional<Instant> Agent::next_timeout() const {
  const auto shared = app_ == AppProtocol::kGinnel ? metadata_.next_timeout() : std::nullopt;
  return earlier(earlier(timers_.next(), shared),
                 earlier(swim_.next_timeout(), serf_.next_timeout()));
}

MemberInfo Agent::with_serf_state(MemberInfo member) const {
  const bool left =
      uses_serf(app_) && member.state == State::kDead && serf_.is_leaving(member.name);
  if (left) member.state = State::kLeft;
  return member;
}

std::vector<MemberInfo> Agent::members() const {
  std::vector<MemberInfo> out = swim_.members();
  for (MemberInfo& member : out) member = with_serf_state(std::move(member));
  return out;
}

std::optional<MemberInfo> Agent::member(std::string_view name) const {
  auto out = swim_.member(name);
  return out ? std::optional(with_serf_state(*std::move(out))) : std::nullopt;
}

}  // namespace ginnel::swim

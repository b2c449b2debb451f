#include "proto/swim/agent.h"

#include "proto/swim/limits.h"
#include "proto/swim/metadata/limits.h"
#include "proto/swim/msgpack.h"

namespace ginnel::swim {
namespace {

// What Debian's serf 0.9.4 announces (serf.go, ProtocolVersionMin, Max).
constexpr Vsn kSerfVsn{1, 5, 2, 2, 5, 5};
constexpr std::uint8_t kSerfDelegateMin = 2;
// memberlist lets two members meet only if their version ranges fit. This one is far from serf's,
// and from 0, which programs without a delegate use.
constexpr Vsn kGinnelVsn{1, 5, 2, 64, 64, 64};

// The name of own rows with tags for which memberlist's 512 bytes had no room: this, then the tag's
// name.
constexpr std::string_view kTagPrefix = "tag/";

// serf calls a member failed if it goes before its leave intent has arrived, so the intent must
// reach everybody first (serf.go, LeavePropagateDelay).
constexpr Nanoseconds kLeaveSpreadTime = 1s;
constexpr Nanoseconds kLeaveTimeout = 5s;  // of the whole

App app_of(const Vsn& vsn) {
  if (vsn.d_max == kGinnelVsn.d_max) return App::kGinnel;
  return vsn.d_max >= kSerfDelegateMin ? App::kSerf : App::kNone;
}

App first_app(const AgentConfig& config) {
  return config.app.value_or(config.tags.empty() ? App::kNone : App::kSerf);
}

}  // namespace

Config Agent::swim_config(AgentConfig config) {
  const App app = first_app(config);
  Config out = std::move(config.swim);
  if (app == App::kSerf) out.vsn = kSerfVsn;
  if (app == App::kGinnel) out.vsn = kGinnelVsn;
  out.adopt_versions = !config.app;
  return out;
}

Agent::Agent(AgentConfig config, Rng rng)
    : authority_(config.swim.authority),
      app_(first_app(config)),
      tags_(config.tags),
      meta_(config.meta),
      swim_(
          [&] {
            Config swim = swim_config(config);
            swim.meta = own_meta();
            return swim;
          }(),
          rng.fork("swim")),
      serf_(swim_, rng.fork("serf")),
      metadata_(swim_, rng.fork("metadata")) {}

ByteVector Agent::own_meta() const {
  if (meta_) return *meta_;
  if (tags_.empty() && app_ == App::kNone) return {};
  return meta_of(tags_);
}

// As many tags as fit, in the order of their names; the rest is left out.
serf::Tags Agent::fitting(const serf::Tags& tags) const {
  const std::size_t room = kMetaBytesMax - (authority_ == nullptr ? 0 : kSignatureBytes);
  serf::Tags out;
  for (const auto& [name, value] : tags) {
    serf::Tags more = out;
    more.emplace(name, value);
    if (serf::encode_tags(more).size() <= room) out = std::move(more);
  }
  return out;
}

ByteVector Agent::meta_of(const serf::Tags& tags) const {
  if (app_ != App::kGinnel) return serf::encode_tags(tags);
  ByteVector out = serf::encode_tags(fitting(tags));
  add_signature(authority_, Saying::kTags, out);
  return out;
}

void Agent::start(Instant now) {
  swim_.start(now);
  if (speaks_serf(app_)) serf_.start(now);
  if (app_ == App::kGinnel) {
    metadata_.start(now);
    (void)spread_tags(now, tags_);
  }
  settle(now);
}

void Agent::join(Instant now, const Endpoint& to) {
  if (std::exchange(leaving_, false)) {
    timers_.stop(Timer::kLeaveSpread);
    serf_.stay();
  }
  if (speaks_serf(app_)) serf_.refresh_user_state();
  swim_.join(now, to);
  settle(now);
}

void Agent::leave(Instant now) {
  if (std::exchange(leaving_, true)) return;
  if (speaks_serf(app_) && swim_.alive_count() > 1) {
    serf_.announce_leave(now);
    timers_.set(Timer::kLeaveSpread, now + kLeaveSpreadTime);
  } else {
    swim_.leave(now, kLeaveTimeout);
  }
  settle(now);
}

Result<void, Drop> Agent::set_tags(Instant now, serf::Tags tags) {
  const bool ours = app_ == App::kGinnel;
  if (ours) {
    if (auto done = spread_tags(now, tags); !done) return done;
  }
  const auto set = swim_.set_meta(now, meta_of(tags));
  if (!set) return set;
  tags_ = std::move(tags);
  meta_.reset();
  settle(now);
  return {};
}

Result<void, Drop> Agent::set_meta(Instant now, ConstBytes meta) {
  const auto set = swim_.set_meta(now, meta);
  if (!set) return set;
  meta_ = to_vector(meta);
  tags_.clear();
  settle(now);
  return {};
}

void Agent::dismiss_unadmitted(Instant now) {
  swim_.dismiss_unadmitted(now);
  settle(now);
}

void Agent::set_heartbeats(Instant now, bool on) {
  swim_.set_heartbeats(now, on);
  settle(now);
}

void Agent::answer_alive(Instant now, AskId id, bool accept) {
  swim_.answer_alive(now, id, accept);
  settle(now);
}

void Agent::answer_merge(Instant now, AskId id, bool accept) {
  swim_.answer_merge(now, id, accept);
  settle(now);
}

// Tags that fitting() leaves out become rows of ours; rows that are no longer wanted are removed.
Result<void, Drop> Agent::spread_tags(Instant now, const serf::Tags& tags) {
  const serf::Tags inside = fitting(tags);
  serf::Tags rest;
  for (const auto& [name, value] : tags) {
    if (inside.contains(name)) continue;
    const bool fits = !name.empty() && name.size() + kTagPrefix.size() <= metadata::kKeyBytesMax &&
                      value.size() <= metadata::kValueBytesMax;
    if (!fits) return Fail(Drop::kTooLarge);
    rest.emplace(name, value);
  }
  for (const metadata::Item& item : metadata_.list(own_key(kTagPrefix))) {
    const bool wanted = rest.contains(item.key.name.substr(kTagPrefix.size()));
    if (!wanted) (void)metadata_.erase(now, item.key, std::nullopt);
  }
  for (const auto& [name, value] : rest) {
    const metadata::Key key = own_key(std::string(kTagPrefix) + name);
    const auto old = metadata_.get(key);
    if (old && text_of(old->value) == value) continue;
    if (!metadata_.put(now, key, bytes_of(value), std::nullopt)) return Fail(Drop::kTooLarge);
  }
  return {};
}

std::optional<serf::Tags> Agent::tags_of(const MemberInfo& member) const {
  auto out = serf::decode_tags(member.meta);
  if (!out || app_ != App::kGinnel) return out;
  const metadata::Key prefix{metadata::Space::kOwn, member.name, std::string(kTagPrefix)};
  for (const metadata::Item& item : metadata_.list(prefix)) {
    out->insert_or_assign(item.key.name.substr(kTagPrefix.size()),
                          std::string(text_of(item.value)));
  }
  const bool is_signed = !signed_part(member.meta).signature.empty();
  if (authority_ != nullptr) authority_->certify(member.name, is_signed, *out);
  return out;
}

metadata::Key Agent::own_key(std::string_view name) const {
  return {metadata::Space::kOwn, swim_.config().name, std::string(name)};
}

// ---- what comes in ----

void Agent::handle_datagram(Instant now, PathId path, const Endpoint& from, Bytes datagram) {
  swim_.handle_datagram(now, path, from, datagram);
  settle(now);
}

void Agent::handle_timeout(Instant now) {
  if (speaks_serf(app_)) serf_.refresh_user_state();
  if (timers_.take_expired(Timer::kLeaveSpread, now)) {
    swim_.leave(now, kLeaveTimeout - kLeaveSpreadTime);
  }
  swim_.handle_timeout(now);
  serf_.handle_timeout(now);
  if (app_ == App::kGinnel) metadata_.handle_timeout(now);
  settle(now);
}

std::optional<StreamId> Agent::accept_stream(Instant now, const Endpoint& from) {
  return swim_.accept_stream(now, from);
}

void Agent::handle_stream_data(Instant now, StreamId stream, ConstBytes bytes) {
  if (speaks_serf(app_)) serf_.refresh_user_state();
  swim_.handle_stream_data(now, stream, bytes);
  settle(now);
}

void Agent::handle_stream_closed(Instant now, StreamId stream, StreamEnd end) {
  swim_.handle_stream_closed(now, stream, end);
  settle(now);
}

void Agent::settle(Instant now) {
  while (auto event = swim_.poll_event()) {
    if (!is_others(now, *event)) route(now, *std::move(event));
  }
  while (auto event = serf_.poll_event()) route(*std::move(event));
  while (auto event = metadata_.poll_event()) route(*std::move(event));
}

// True for an event that one of our layers handles, or from which it takes out a user's message.
bool Agent::is_others(Instant now, const swim::Event& event) {
  if (app_ == App::kGinnel) {
    const auto* user = std::get_if<UserMessage>(&event);
    if (user != nullptr && user->bytes.size() > 1 && user->bytes[0] == kUserEnvelope) {
      route(now,
            UserMessage{to_vector(ConstBytes(user->bytes).subspan(1)), user->reliable, user->from});
      return true;
    }
    if (metadata_.handle(now, event)) return true;
  }
  if (!speaks_serf(app_) || !serf_.handle(now, event)) return false;
  if (app_ == App::kGinnel) uncover(event);
  return true;
}

// Under kGinnel the application's part stands behind serf's, which is a byte and one msgpack value.
void Agent::uncover(const swim::Event& event) {
  const auto behind = [](ConstBytes bytes) {
    MsgpackReader reader(bytes.subspan(std::min<std::size_t>(bytes.size(), 1)));
    reader.skip_value();
    return reader.problem() ? ByteVector() : to_vector(reader.rest());
  };
  if (const auto* state = std::get_if<RemoteState>(&event); state && application_.listens) {
    ByteVector bytes = behind(state->bytes);
    if (!bytes.empty())
      events_.emplace_back(swim::Event(RemoteState{std::move(bytes), state->join}));
  }
  if (const auto* ack = std::get_if<AckPayload>(&event); ack && application_.listens) {
    events_.emplace_back(swim::Event(AckPayload{ack->name, ack->round_trip, behind(ack->bytes)}));
  }
}

void Agent::route(Instant now, swim::Event event) {
  if (const auto* adopted = std::get_if<VersionsAdopted>(&event)) return adopt(now, adopted->vsn);
  if (std::holds_alternative<LeaveDone>(event)) {
    events_.emplace_back(Gone{});
    return;
  }
  if (auto* failed = std::get_if<Failed>(&event)) {
    MemberInfo shown = as_shown(failed->member);
    if (shown.state == State::kLeft) event = Left{std::move(shown)};
  }
  events_.emplace_back(std::move(event));
}

void Agent::route(serf::SerfEvent event) {
  if (const auto* left = std::get_if<serf::CalledLeft>(&event)) {
    if (auto row = member(left->name)) events_.emplace_back(swim::Event(Left{*std::move(row)}));
    return;
  }
  events_.emplace_back(std::move(event));
}

// A tag that came as a row changes what the member shows, as one inside its metadata does.
void Agent::route(metadata::Changed event) {
  const bool tag = event.key.space == metadata::Space::kOwn &&
                   event.key.owner != swim_.config().name && event.key.name.starts_with(kTagPrefix);
  if (tag) {
    auto row = member(event.key.owner);
    if (row) events_.emplace_back(swim::Event(Updated{*std::move(row)}));
  }
  events_.emplace_back(std::move(event));
}

// The metadata depends on the application: members of serf read an empty one as the old "role".
void Agent::adopt(Instant now, const Vsn& vsn) {
  const App app = app_of(vsn);
  if (app == app_) return;
  app_ = app;
  let_application_speak();
  const ByteVector meta = own_meta();
  if (!equal(meta, swim_.config().meta) && !swim_.set_meta(now, meta)) meta_.reset();
  if (app_ == App::kGinnel) {
    metadata_.start(now);
    (void)spread_tags(now, tags_);
  }
  if (speaks_serf(app_)) {
    serf_.start(now);
  } else {
    swim_.set_ack_payload(std::nullopt);
    swim_.set_user_state({});
  }
  events_.emplace_back(AppChosen{app});
}

// ---- what it says ----

std::optional<AgentEvent> Agent::poll_event() {
  if (events_.empty()) return std::nullopt;
  Event out = std::move(events_.front());
  events_.pop_front();
  return out;
}

std::optional<Instant> Agent::next_timeout() const {
  const auto shared = app_ == App::kGinnel ? metadata_.next_timeout() : std::nullopt;
  return earlier(earlier(timers_.next(), shared),
                 earlier(swim_.next_timeout(), serf_.next_timeout()));
}

MemberInfo Agent::as_shown(MemberInfo member) const {
  const bool left =
      speaks_serf(app_) && member.state == State::kDead && serf_.is_leaving(member.name);
  if (left) member.state = State::kLeft;
  return member;
}

std::vector<MemberInfo> Agent::members() const {
  std::vector<MemberInfo> out = swim_.members();
  for (MemberInfo& member : out) member = as_shown(std::move(member));
  return out;
}

std::optional<MemberInfo> Agent::member(std::string_view name) const {
  auto out = swim_.member(name);
  return out ? std::optional(as_shown(*std::move(out))) : std::nullopt;
}

}  // namespace ginnel::swim

#include "api/memberlist/memberlist_impl.h"

#include "api/memberlist/memberlist_options.h"
#include "api/memberlist/transport_driver.h"
#include "base/printable.h"
#include "io/clock.h"
#include "io/path.h"
#include "io/resolve.h"
#include "io/signals_blocked.h"
#include "io/system_error.h"
#include "runtime/gossip/drop_error.h"
#include "runtime/gossip/member_engine.h"

namespace ginnel::gossip {
namespace {

constexpr Nanoseconds kSeedRetryInterval = 3s;
constexpr Nanoseconds kSeedRefreshInterval = 15s;

Error invalid_address_error(std::string_view operation, const std::string& text) {
  return {Errc::kUsage,
          std::string(operation) + " \"" + text + "\": must be ADDR, ADDR:PORT, NAME or NAME:PORT",
          ""};
}

Error reentrancy_error(std::string_view operation) {
  return {Errc::kUsage, std::string(operation) + ": cannot block inside a callback",
          "call it from another thread"};
}

MemberState to_public_state(swim::State state) {
  switch (state) {
    case swim::State::kAlive: return MemberState::kAlive;
    case swim::State::kSuspect: return MemberState::kSuspect;
    case swim::State::kDead: return MemberState::kFailed;
    case swim::State::kLeft: break;
  }
  return MemberState::kLeft;
}

Error join_error(const swim::JoinFailed& failed) {
  const Errc code = failed.error == swim::JoinError::kVersionMismatch ? Errc::kWrongApp
                    : failed.error == swim::JoinError::kVetoed        ? Errc::kDenied
                                                                      : Errc::kUnreachable;
  return {code, "join " + failed.via.text() + ": " + failed.reason, ""};
}

// Names come from the network, so they are escaped.
void log_event(const LogHandler& log, const swim::Event& event) {
  const auto about = [&](LogLevel level, const swim::MemberInfo& member, const std::string& text) {
    log(level, printable(member.name + " (" + member.endpoint.text() + ") " + text));
  };
  if (const auto* joined = std::get_if<swim::Joined>(&event)) {
    about(LogLevel::kInfo, joined->member, "joined");
  } else if (const auto* left = std::get_if<swim::Left>(&event)) {
    about(LogLevel::kInfo, left->member, "left");
  } else if (const auto* suspected = std::get_if<swim::Suspected>(&event)) {
    about(LogLevel::kWarning, suspected->member, "is suspected by " + suspected->by);
  } else if (const auto* failed = std::get_if<swim::Failed>(&event)) {
    about(LogLevel::kWarning, failed->member, "failed");
  } else if (const auto* conflict = std::get_if<swim::Conflict>(&event)) {
    about(LogLevel::kError, conflict->existing, "has the same name as " + conflict->other.text());
  } else if (const auto* taken = std::get_if<swim::NameTaken>(&event)) {
    about(LogLevel::kError, taken->holder, "already has this member's name");
  } else if (const auto* join = std::get_if<swim::JoinFailed>(&event)) {
    log(LogLevel::kWarning, printable(join_error(*join).text));
  }
}

}  // namespace

MemberSnapshot to_public_member(const swim::MemberInfo& member) {
  return {.name = member.name,
          .address = member.endpoint.text(),
          .state = to_public_state(member.state),
          .incarnation = member.incarnation.value(),
          .meta = member.meta,
          .suspected_by = member.suspected_by};
}

Result<std::unique_ptr<MemberlistImpl>, Error> MemberlistImpl::create(MemberlistOptions options) {
  std::unique_ptr<MemberlistImpl> out(new MemberlistImpl(std::move(options.delegate)));
  options.delegate = out->delegate_;
  if (auto opened = out->open(std::move(options)); !opened) return Fail(opened.error());
  return out;
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): consumes the options
Result<void, Error> MemberlistImpl::open(MemberlistOptions options) {
  log_ = options.log;
  auto config = to_agent_config(options);
  if (!config) return Fail(config.error());
  auto keys = parse_keys(options.keys);
  if (!keys) return Fail(keys.error());
  const auto transport_kind = parse_transport_kind(options.protocol);
  if (!transport_kind) return Fail(transport_kind.error());
  const auto on_event = [this](const swim::AgentEvent& event) { handle(event); };
  if (options.transport) {
    driver_ = std::make_unique<TransportDriver>(options.transport);
  } else {
    const auto bind = parse_endpoint(options.bind, "bind", swim::kDefaultPort);
    if (!bind) return Fail(bind.error());
    const auto advertise = advertise_endpoint(options, *bind);
    if (!advertise) return Fail(advertise.error());
    config->swim.advertise = *advertise;
    driver_ = std::make_unique<MemberEngine>(*bind, *transport_kind, options.receive_buffer_bytes);
  }
  query_handlers_.emplace(*driver_);
  if (auto done = driver_->open(*config, *std::move(keys), on_event); !done) return done;
  if (auto done = open_directory(options.dir); !done) return done;
  driver_->enable_seeds({.retry = kSeedRetryInterval, .refresh = kSeedRefreshInterval}, {});
  driver_->agent().set_delegate(make_swim_delegate());
  if (auto done = driver_->start(); !done) return done;
  driver_->loop().close_on_fork(lock_ ? std::vector{lock_->fd()} : std::vector<int>());
  thread_.start(driver_->loop(), [this] {
    driver_->loop().run();
    if (is_forked()) return;
    query_handlers_->close();
    driver_->stop();
    driver_->close_metadata();
    if (lock_) lock_->unlock();
  });
  return {};
}

Result<void, Error> MemberlistImpl::open_directory(const std::string& path) {
  if (path.empty()) return {};
  const auto parsed = io::parse_path(path);
  if (!parsed) return Fail(parsed.error());
  const auto absolute = io::absolute_path(*parsed);  // the application may call chdir()
  if (!absolute) return Fail(absolute.error());
  const std::filesystem::path& directory = *absolute;
  if (auto created = io::make_directory(directory, 0700); !created) return created;
  auto lock = io::LockFile::acquire(directory / kLockFile);
  if (!lock) return Fail(lock.error());
  lock_.emplace(*std::move(lock));
  // An existing directory may be open to others, and on Windows SQLite's journal would inherit
  // that.
  const auto state = directory / "memberlist";
  if (auto created = io::make_directory(state, 0700); !created) return created;
  if (const int failure = io::set_mode(state, 0700); failure != 0 && !io::is_disk_error(failure))
    return Fail(io::system_error(failure, Errc::kFile, "restrict access to " + state.string()));
  return driver_->open_metadata(state, [this](const std::string& text) {
    if (log_ && !released_) log_(LogLevel::kError, text);
  });
}

// ---- threads ----

// Skips pump() when called from a callback, because the enclosing pump() sends the output.
bool MemberlistImpl::with_agent(const Work& work) {
  const bool is_inside = on_loop_thread();
  return thread_.run([&] {
    work(driver_->agent(), io::now());
    if (!is_inside) driver_->pump();
  });
}

bool MemberlistImpl::wait_until(const std::function<bool()>& condition, Nanoseconds timeout) {
  return thread_.wait_until(condition, timeout);
}

void MemberlistImpl::shutdown() {
  if (is_forked() || !thread_.is_running()) return;
  driver_->loop().stop();
  if (!on_loop_thread()) thread_.join();
}

void MemberlistImpl::destroy(std::unique_ptr<MemberlistImpl> impl) {
  if (!impl) return;
  if (impl->is_forked()) {
    // Leak the object on purpose in a forked child: its thread does not exist here, and its
    // descriptors may now refer to other files.
    (void)impl.release();
  } else if (impl->on_loop_thread()) {
    impl->released_ = true;
    io::thread_without_signals([impl = std::move(impl)]() mutable { impl.reset(); }).detach();
  }
}

// ---- agent events ----

void MemberlistImpl::handle(const swim::AgentEvent& event) {
  if (released_) return;
  if (const auto* inner = std::get_if<swim::Event>(&event)) handle(*inner);
  if (std::holds_alternative<swim::LeaveCompleted>(event)) has_left_ = true;
  queries_.handle(event);
  if (const auto* received = swim::received_query(event))
    query_handlers_->deliver(*received, [this] { return released_ || is_forked(); });
  if (watchers_.handle(event)) notify_watchers();
  thread_.notify_waiters();
}

void MemberlistImpl::handle(const swim::Event& event) {
  if (log_) log_event(log_, event);
  if (released_) return;
  const auto notify = [](const auto& handler, auto&&... operation) {
    if (handler) handler(std::forward<decltype(operation)>(operation)...);
  };
  if (const auto* joined = std::get_if<swim::Joined>(&event)) {
    notify(delegate_.on_join, to_public_member(joined->member));
  } else if (const auto* updated = std::get_if<swim::Updated>(&event)) {
    notify(delegate_.on_update, to_public_member(updated->member));
  } else if (const auto* suspected = std::get_if<swim::Suspected>(&event)) {
    notify(delegate_.on_suspect, to_public_member(suspected->member), suspected->by);
  } else if (const auto* failed = std::get_if<swim::Failed>(&event)) {
    notify(delegate_.on_leave, to_public_member(failed->member));
  } else if (const auto* left = std::get_if<swim::Left>(&event)) {
    notify(delegate_.on_leave, to_public_member(left->member));
  } else if (const auto* conflict = std::get_if<swim::Conflict>(&event)) {
    notify(delegate_.on_conflict, to_public_member(conflict->existing), conflict->other.text());
  } else if (const auto* message = std::get_if<swim::UserMessage>(&event)) {
    notify(delegate_.on_message, message->bytes);
  } else if (const auto* alive = std::get_if<swim::AliveApprovalRequest>(&event)) {
    request_approval(*alive);
  } else if (const auto* merge = std::get_if<swim::MergeApprovalRequest>(&event)) {
    request_approval(*merge);
  } else if (const auto* state = std::get_if<swim::RemoteState>(&event)) {
    notify(delegate_.merge_remote_state, state->bytes, state->join);
  } else if (const auto* ack = std::get_if<swim::AckPayload>(&event)) {
    const auto member = driver_->agent().member(ack->name);
    if (member) notify(delegate_.on_ping, to_public_member(*member), ack->rtt, ack->bytes);
  } else {
    handle_outcome(event);
  }
}

swim::Swim::Delegate MemberlistImpl::make_swim_delegate() const {
  swim::Swim::Delegate out;
  if (delegate_.local_state)
    out.local_state = [this](bool join) {
      return released_ ? Data() : delegate_.local_state(join);
    };
  if (delegate_.ack_payload)
    out.ack_payload = [this] { return released_ ? Data() : delegate_.ack_payload(); };
  out.notify_acks = delegate_.merge_remote_state || delegate_.on_ping;
  return out;
}

void MemberlistImpl::handle_outcome(const swim::Event& event) {
  if (const auto* done = std::get_if<swim::JoinDone>(&event)) {
    complete_join(done->via, std::nullopt);
  } else if (const auto* failed = std::get_if<swim::JoinFailed>(&event)) {
    complete_join(failed->via, join_error(*failed));
  } else if (const auto* taken = std::get_if<swim::NameTaken>(&event)) {
    complete_join(taken->via, Error{Errc::kNameTaken,
                                    "join " + taken->via.text() + ": name " + taken->holder.name +
                                        " is already in use at " + taken->holder.endpoint.text(),
                                    "choose another name"});
  } else if (const auto* sent = std::get_if<swim::SendDone>(&event)) {
    const auto it = pending_sends_.find(sent->stream);
    if (it != pending_sends_.end()) it->second = sent->sent;
  } else if (const auto* ping = std::get_if<swim::PingDone>(&event)) {
    const auto it = pending_pings_.find(ping->name);
    if (it != pending_pings_.end()) it->second = *ping;
  }
}

void MemberlistImpl::request_approval(const swim::AliveApprovalRequest& request) {
  driver_->agent().resolve_alive(io::now(), request.id,
                                 delegate_.accept_alive(to_public_member(request.member)));
}

void MemberlistImpl::request_approval(const swim::MergeApprovalRequest& request) {
  std::vector<MemberSnapshot> members;
  for (const swim::MemberInfo& member : request.members)
    members.push_back(to_public_member(member));
  driver_->agent().resolve_merge(io::now(), request.id, delegate_.accept_merge(members));
}

void MemberlistImpl::complete_join(const Endpoint& via, std::optional<Error> failed) {
  const auto it = pending_joins_.find(via);
  if (it != pending_joins_.end()) it->second = {true, std::move(failed)};
}

// ---- blocking calls ----

Result<std::size_t, Error> MemberlistImpl::join(const std::vector<std::string>& addresses,
                                                Nanoseconds timeout) {
  if (on_loop_thread()) return Fail(reentrancy_error("join"));
  std::vector<Endpoint> targets;
  for (const std::string& address : addresses) {
    const auto at = HostPort::parse(address);
    if (!at) return Fail(invalid_address_error("join", address));
    const auto found = io::resolve(at->host, at->port.value_or(swim::kDefaultPort));
    if (!found.empty()) targets.push_back(found.front());
  }
  const bool ran = with_agent([&](swim::Agent& agent, Instant now) {
    for (const Endpoint& target : targets) {
      pending_joins_[target] = {};
      agent.join(now, target);
    }
  });
  if (!ran) return Fail(shutdown_error("join"));
  std::size_t joined = 0;
  std::optional<Error> reason;
  wait_until(
      [&] {
        return std::ranges::all_of(targets,
                                   [&](const Endpoint& t) { return pending_joins_[t].done; });
      },
      timeout);
  with_agent([&](swim::Agent&, Instant) {
    for (const Endpoint& target : targets) {
      const PendingJoin outcome = pending_joins_[target];
      pending_joins_.erase(target);
      if (outcome.failed)
        reason = outcome.failed;
      else if (outcome.done)
        ++joined;
    }
  });
  if (joined > 0) return joined;
  if (reason) return Fail(*reason);
  return Fail(Error{targets.empty() ? Errc::kUnreachable : Errc::kTimeout,
                    "join: no response from any address", ""});
}

Result<void, Error> MemberlistImpl::leave(Nanoseconds timeout) {
  if (on_loop_thread()) return Fail(reentrancy_error("leave"));
  const bool ran = with_agent([&](swim::Agent& agent, Instant now) {
    if (!agent.is_leaving()) has_left_ = false;  // it may have joined again after it had left
    agent.leave(now);
  });
  if (!ran) {
    return Fail(shutdown_error("leave"));
  }
  if (wait_until([&] { return has_left_; }, timeout)) return {};
  return Fail(Error{Errc::kTimeout, "leave: timed out before the leave had propagated", ""});
}

Result<void, Error> MemberlistImpl::send_reliable(std::string_view name, ConstBytes message,
                                                  Nanoseconds timeout) {
  if (on_loop_thread()) return Fail(reentrancy_error("send"));
  std::optional<Result<swim::StreamId, swim::Drop>> stream;
  const bool ran = with_agent([&](swim::Agent& agent, Instant now) {
    if (agent.app() == swim::AppProtocol::kSerf) return;
    stream = agent.send_reliable(now, name, message);
    if (*stream) pending_sends_[**stream] = std::nullopt;
  });
  if (!ran) return Fail(shutdown_error("send"));
  const std::string operation = "send to " + std::string(name);
  if (!stream) return Fail(raw_message_error(operation));
  if (!*stream) return Fail(api::reword_for_library(drop_error(stream->error(), operation)));
  wait_until([&] { return pending_sends_[**stream].has_value(); }, timeout);
  std::optional<bool> sent;
  with_agent([&](swim::Agent&, Instant) {
    sent = pending_sends_[**stream];
    pending_sends_.erase(**stream);
  });
  if (sent && *sent) return {};
  return Fail(Error{sent ? Errc::kUnreachable : Errc::kTimeout, operation + ": no response", ""});
}

// Concurrent pings to the same member share a result.
Result<Nanoseconds, Error> MemberlistImpl::ping(std::string_view name) {
  if (on_loop_thread()) return Fail(reentrancy_error("ping"));
  const std::string operation = "ping " + std::string(name);
  Result<void, swim::Drop> started;
  Nanoseconds timeout{};
  const bool ran = with_agent([&](swim::Agent& agent, Instant now) {
    started = agent.ping(now, name);
    timeout = agent.swim().config().probe_timeout + 1s;  // PingDone arrives before this
    if (started) pending_pings_[std::string(name)] = std::nullopt;
  });
  if (!ran) return Fail(shutdown_error("ping"));
  if (!started) return Fail(api::reword_for_library(drop_error(started.error(), operation)));
  std::optional<Nanoseconds> rtt;
  wait_until(
      [&] {
        const auto& done = pending_pings_[std::string(name)];
        if (done) rtt = done->rtt;
        return done.has_value();
      },
      timeout);
  if (rtt) return *rtt;
  return Fail(Error{Errc::kUnreachable, operation + ": no response", ""});
}

Result<QueryResult, Error> MemberlistImpl::query(std::string_view name, ConstBytes data,
                                                 const QueryOptions& options) {
  if (on_loop_thread()) return Fail(reentrancy_error("query"));
  // Shared, because the callback outlives this call after a shutdown.
  const auto result = std::make_shared<std::optional<QueryResult>>();
  Result<void, Error> started = Fail(shutdown_error("query"));
  with_agent([&](swim::Agent& agent, Instant now) {
    started = queries_.start(agent, now, name, data, options,
                             [result](QueryResult done) { *result = std::move(done); });
  });
  if (!started) return Fail(started.error());
  if (!wait_until([&] { return result->has_value(); }, 2 * swim::serf::kQueryTimeoutMax))
    return Fail(shutdown_error("query"));
  return std::move(**result);
}

Subscription MemberlistImpl::on_query(std::string_view name, QueryHandlers::Handler handler) {
  if (name.empty() || !handler)
    return Subscription(Error{Errc::kUsage, "on_query: needs a name and a handler", ""});
  Subscription out(shutdown_error("on_query"));
  with_agent([&](swim::Agent&, Instant) { out = query_handlers_->add(name, std::move(handler)); });
  return out;
}

Result<void, Error> MemberlistImpl::add_seed(const std::string& address) {
  if (!HostPort::parse(address)) return Fail(invalid_address_error("set", address));
  bool added = true;
  if (!with_agent([&](swim::Agent&, Instant) { added = driver_->seeds().add(address); })) {
    return Fail(shutdown_error("set"));
  }
  if (!added) return Fail(Error{Errc::kTooLarge, "set: too many seed addresses (max 256)", ""});
  return {};
}

// ---- metadata ----

Result<void, Error> MemberlistImpl::with_store(const AgentWork& work) {
  Result<void, Error> out;
  const bool ran = with_agent([&](swim::Agent& agent, Instant now) {
    if (agent.app() == swim::AppProtocol::kGinnel) return work(agent, now);
    out = Fail(metadata_unsupported_error(agent.app(), "metadata"));
  });
  if (!ran) return Fail(shutdown_error("metadata"));
  return out;
}

void MemberlistImpl::wait_for_store(const std::function<bool()>& condition, Nanoseconds timeout) {
  constexpr Nanoseconds kTimeoutMax = 24h * 365 * 100;  // the deadline must not overflow
  wait_until(condition, std::min(timeout, kTimeoutMax));
}

void MemberlistImpl::retry(Nanoseconds timeout, const api::CancelToken&,
                           const std::function<bool(bool)>& attempt) {
  bool is_done = false;
  wait_for_store([&] { return is_done = is_done || attempt(false); }, timeout);
  if (!is_done) attempt(true);
}

void MemberlistImpl::save(api::ResultCallback<void> done) {
  // Shared, because the callback outlives this call after a shutdown.
  const auto result = std::make_shared<std::optional<Result<void, Error>>>();
  const bool ran = with_agent([&](swim::Agent&, Instant) {
    driver_->flush_metadata([this, result](const Result<void, Error>& saved) {
      result->emplace(saved);
      thread_.notify_waiters();
    });
  });
  if (ran && on_loop_thread()) driver_->wait_for_flushes();
  wait_for_store([&] { return result->has_value(); }, Nanoseconds::max());
  done(result->value_or(Fail(shutdown_error("metadata"))));
}

Subscription MemberlistImpl::watch(const api::MetadataKey& prefix, SharedHandler handler) {
  Subscription out;
  const auto ran = with_store([&](swim::Agent&, Instant) {
    out = watchers_.add(api::to_store_key(prefix), std::move(handler));
    // The caller may be a handler, and handlers do not nest.
    driver_->loop().post_unbounded([this] { notify_watchers(); });
  });
  if (!ran) return Subscription(ran.error());
  return out;
}

void MemberlistImpl::notify_watchers() {
  watchers_.deliver(driver_->agent().shared().store(), [this] { return released_ || is_forked(); });
}

}  // namespace ginnel::gossip

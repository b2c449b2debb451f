#include "api/memberlist/memberlist_impl.h"

#include "api/memberlist/memberlist_options.h"
#include "api/memberlist/transport_driver.h"
#include "api/query_request.h"
#include "api/threads/threaded_executor.h"
#include "base/printable.h"
#include "gossip/drop_error.h"
#include "gossip/member_engine.h"
#include "io/clock.h"
#include "io/path.h"
#include "io/system_error.h"

namespace ginnel::gossip {
namespace {

constexpr Nanoseconds kSeedRetryInterval = 3s;
constexpr Nanoseconds kSeedRefreshInterval = 15s;

MemberState to_public_state(swim::State state) {
  switch (state) {
    case swim::State::kAlive: return MemberState::kAlive;
    case swim::State::kSuspect: return MemberState::kSuspect;
    case swim::State::kDead: return MemberState::kFailed;
    case swim::State::kLeft: break;
  }
  return MemberState::kLeft;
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

Error join_error(const swim::JoinFailed& failed) {
  const Errc code = failed.error == swim::JoinError::kVersionMismatch ? Errc::kWrongApp
                    : failed.error == swim::JoinError::kVetoed        ? Errc::kDenied
                                                                      : Errc::kUnreachable;
  return {code, "join " + failed.via.text() + ": " + failed.reason, ""};
}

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
  if (auto done = driver_->open(*config, *std::move(keys), on_event); !done) return done;
  executor_ = api::make_single_threaded_executor(driver_->loop(), [this] { release_resources(); });
  if (auto done = open_directory(options.dir); !done) return done;
  driver_->enable_seeds({.retry = kSeedRetryInterval, .refresh = kSeedRefreshInterval}, {});
  driver_->agent().set_delegate(make_swim_delegate());
  if (auto done = driver_->start(); !done) return done;
  driver_->loop().close_on_fork(lock_ ? std::vector{lock_->fd()} : std::vector<int>());
  executor_->start();
  return {};
}

void MemberlistImpl::release_resources() {
  driver_->stop();
  driver_->close_metadata();
  if (lock_) lock_->unlock();
  queries_ = {};  // fails their calls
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
    if (log_ && !executor_->is_muted()) log_(LogLevel::kError, text);
  });
}

// ---- threads ----

// Skips pump() when called from a callback, because the enclosing pump() sends the output.
bool MemberlistImpl::with_agent(const Work& work) {
  const bool is_inside = executor_->in_handler();
  return executor_->call([&] {
    work(driver_->agent(), io::now());
    if (!is_inside) driver_->pump();
  });
}

Result<void, Error> MemberlistImpl::run(
    std::string_view operation,
    const std::function<Result<void, Error>(swim::Agent&, Instant)>& work) {
  Result<void, Error> out = Fail(shutdown_error(operation));
  with_agent([&](swim::Agent& agent, Instant now) { out = work(agent, now); });
  return out ? out : Fail(executor_->explain(out.error()));
}

void MemberlistImpl::await(Nanoseconds timeout, const api::CancelToken& token,
                           EventHandler on_event, api::Executor::Task on_timeout) {
  const auto waiter = std::make_shared<EventHandler>(std::move(on_event));
  std::erase_if(waiters_, [](const auto& weak) { return weak.expired(); });
  waiters_.push_back(waiter);
  executor_->retry(timeout, token,
                   [waiter, token, on_timeout = std::move(on_timeout)](bool is_last) {
                     if (is_last) on_timeout();
                     return is_last || token->is_ready();
                   });
}

void MemberlistImpl::shutdown() {
  if (!executor_ || executor_->is_forked()) return;
  driver_->loop().stop();
  if (!executor_->in_handler()) std::call_once(joined_, [this] { executor_->shutdown(); });
}

void MemberlistImpl::destroy(std::unique_ptr<MemberlistImpl> impl) {
  if (!impl) return;
  const auto executor = impl->executor_;
  if (executor->is_forked()) {
    // Leak the object on purpose in a forked child: its thread does not exist here, and its
    // descriptors may now refer to other files.
    (void)impl.release();
  } else if (executor->in_handler()) {
    executor->mute();
    executor->defer([released = impl.release()] { delete released; });
  }
}

// ---- agent events ----

void MemberlistImpl::handle(const swim::AgentEvent& event) {
  constexpr std::size_t kQueryWeight = 256;  // the queue then holds as many as the agent keeps open
  if (executor_->is_muted()) return;
  if (const auto* inner = std::get_if<swim::Event>(&event)) handle(*inner);
  if (executor_->is_forked()) return;
  if (std::holds_alternative<swim::LeaveCompleted>(event)) has_left_ = true;
  for (const auto& weak : waiters_) {
    if (const auto waiter = weak.lock()) (*waiter)(event);
  }
  queries_.handle(event);
  if (const auto* query = swim::received_query(event)) {
    query_handlers_.post(kQueryWeight,
                         {query->ticket, Id(), query->from, query->name, query->payload,
                          query->deadline, query->response_bytes_max});
  }
  if (watchers_.handle(event)) notify_watchers();
}

void MemberlistImpl::handle(const swim::Event& event) {
  if (log_) log_event(log_, event);
  if (executor_->is_muted()) return;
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
    driver_->agent().resolve_alive(io::now(), alive->id,
                                   delegate_.accept_alive(to_public_member(alive->member)));
  } else if (const auto* merge = std::get_if<swim::MergeApprovalRequest>(&event)) {
    request_approval(*merge);
  } else if (const auto* state = std::get_if<swim::RemoteState>(&event)) {
    notify(delegate_.merge_remote_state, state->bytes, state->join);
  } else if (const auto* ack = std::get_if<swim::AckPayload>(&event)) {
    const auto member = driver_->agent().member(ack->name);
    if (member) notify(delegate_.on_ping, to_public_member(*member), ack->rtt, ack->bytes);
  }
}

swim::Swim::Delegate MemberlistImpl::make_swim_delegate() const {
  swim::Swim::Delegate out;
  if (delegate_.local_state)
    out.local_state = [this](bool join) {
      return executor_->is_muted() ? Data() : delegate_.local_state(join);
    };
  if (delegate_.ack_payload)
    out.ack_payload = [this] { return executor_->is_muted() ? Data() : delegate_.ack_payload(); };
  out.notify_acks = delegate_.merge_remote_state || delegate_.on_ping;
  return out;
}

void MemberlistImpl::request_approval(const swim::MergeApprovalRequest& request) {
  std::vector<MemberSnapshot> members;
  for (const swim::MemberInfo& member : request.members)
    members.push_back(to_public_member(member));
  driver_->agent().resolve_merge(io::now(), request.id, delegate_.accept_merge(members));
}

// ---- calls ----

bool MemberlistImpl::leave(Instant now) {
  swim::Agent& agent = driver_->agent();
  if (!agent.is_leaving()) has_left_ = false;  // it may have joined again after it had left
  agent.leave(now);
  return has_left_;
}

Subscription MemberlistImpl::on_query(std::string_view pattern,
                                      api::Listener<Request>::Handler handler) {
  // A request may outlive this object, but a posted task does not.
  const auto respond =
      [this, executor = executor_](const broker::Respond& response) -> Result<void, Error> {
    if (executor->is_muted()) return Fail(shutdown_error("reply"));
    executor->post(
        [this, response] { driver_->agent().respond(io::now(), response.ticket, response.data); });
    return {};
  };
  return query_handlers_.add(executor_, [respond, names = std::string(pattern),
                                         handler = std::move(handler)](const auto& query) {
    if (broker::matches_query(names, query.name))
      handler(api::make_query_request(query, io::now, respond));
  });
}

// ---- metadata ----

Result<void, Error> MemberlistImpl::with_store(const AgentWork& work) {
  return run("metadata", [&](swim::Agent& agent, Instant now) -> Result<void, Error> {
    if (agent.app() != swim::AppProtocol::kGinnel)
      return Fail(metadata_unsupported_error(agent.app(), "metadata"));
    work(agent, now);
    return {};
  });
}

void MemberlistImpl::save(api::ResultCallback<void> done) {
  const bool ran = with_agent([&](swim::Agent&, Instant) { driver_->flush_metadata(done); });
  if (ran && !can_wait()) driver_->wait_for_flushes();
}

Subscription MemberlistImpl::watch(const api::MetadataKey& prefix, SharedHandler handler) {
  Subscription out;
  const auto ran = with_store([&](swim::Agent&, Instant) {
    out = watchers_.add(executor_, api::to_store_key(prefix), std::move(handler));
    // The caller may be a handler, and handlers do not nest.
    driver_->loop().post_unbounded([this] { notify_watchers(); });
  });
  if (!ran) return Subscription(ran.error());
  return out;
}

}  // namespace ginnel::gossip

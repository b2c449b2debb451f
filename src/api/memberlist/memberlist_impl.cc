#include "api/memberlist/memberlist_impl.h"

#include "api/memberlist/memberlist_options.h"
#include "api/memberlist/transport_driver.h"
#include "api/query_request.h"
#include "api/threads/threaded_executor.h"
#include "base/printable.h"
#include "gossip/drop_error.h"
#include "gossip/exposure.h"
#include "gossip/member_engine.h"
#include "gossip/warning_text.h"
#include "io/clock.h"
#include "io/path.h"
#include "io/system_error.h"

namespace ginnel::gossip {
namespace {

constexpr Nanoseconds kSeedRetryInterval = 3s;
constexpr Nanoseconds kSeedRefreshInterval = 15s;
constexpr const char* kAppAdvice =
    "set the same `app` option on all members; Go's memberlist is \"none\"";

// Names come from the network, so they are escaped.
void log_event(HookRunner& hooks, const swim::Event& event) {
  const auto about = [&](LogLevel level, const swim::MemberInfo& member, const std::string& text) {
    hooks.log(level, printable(member.name + " (" + member.endpoint.text() + ") " + text));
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
    hooks.log(LogLevel::kWarning, printable(join_error(*join).text));
  }
}

}  // namespace

Error join_error(const swim::JoinFailed& failed) {
  const Errc code = failed.error == swim::JoinError::kVersionMismatch ? Errc::kWrongApp
                    : failed.error == swim::JoinError::kVetoed        ? Errc::kDenied
                                                                      : Errc::kUnreachable;
  const char* const hint = code == Errc::kWrongApp ? kAppAdvice
                           : failed.error == swim::JoinError::kRejected
                               ? "check that `keys` and `label` are the same on all members"
                               : "";
  return {code, "join " + failed.via.text() + ": " + failed.reason, hint};
}

Result<std::unique_ptr<MemberlistImpl>, Error> MemberlistImpl::create(MemberlistOptions options) {
  std::unique_ptr<MemberlistImpl> out(new MemberlistImpl());
  if (auto opened = out->open(std::move(options)); !opened) return Fail(opened.error());
  return out;
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): consumes the options
Result<void, Error> MemberlistImpl::open(MemberlistOptions options) {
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
    if (keys->empty() && !options.insecure) {
      if (auto closed = check_keyless_bind(
              *bind, "set keys, bind to 127.0.0.1, or set insecure on a trusted network");
          !closed)
        return closed;
    }
    const auto advertise = advertise_endpoint(options, *bind);
    if (!advertise) return Fail(advertise.error());
    config->swim.advertise = *advertise;
    driver_ = std::make_unique<MemberEngine>(*bind, *transport_kind, options.receive_buffer_bytes);
  }
  if (auto done = driver_->open(*config, *std::move(keys), on_event); !done) return done;
  executor_ = api::make_threaded_executor(driver_->loop(), [this] { release_resources(); });
  hooks_.emplace(std::move(options.delegate), std::move(options.log), *executor_, *driver_);
  if (auto done = open_directory(options.dir); !done) return done;
  driver_->enable_seeds({.retry = kSeedRetryInterval, .refresh = kSeedRefreshInterval}, {});
  if (auto done = driver_->start(); !done) return done;
  driver_->loop().close_on_fork(lock_ ? std::vector{lock_->fd()} : std::vector<int>());
  report_local_member();
  is_started_ = true;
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
  return driver_->open_metadata(
      state, [this](const std::string& text) { hooks_->log(LogLevel::kError, text); });
}

// ---- threads ----

bool MemberlistImpl::with_agent(const Work& work) {
  return executor_->call([&] {
    work(driver_->agent(), io::now());
    report_local_member();
    driver_->pump();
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
  if (!is_started_ || executor_->is_forked()) return;
  hooks_->stop();
  driver_->loop().stop();
  if (executor_->in_handler()) {  // which cannot join its own thread, but can outwait the other
    executor_->wait_until([] { return false; }, api::kWaitMax, api::Executor::Handlers::kHold);
  } else {
    std::call_once(joined_, [this] { executor_->shutdown(); });
  }
}

void MemberlistImpl::destroy(std::unique_ptr<MemberlistImpl>& handle) {
  if (!handle) return;
  handle->shutdown();  // first, because the remaining handlers may use `handle`
  std::unique_ptr<MemberlistImpl> impl = std::move(handle);
  const auto executor = impl->executor_;
  if (executor->is_forked()) {
    // Leak the object on purpose in a forked child: its threads do not exist here, and its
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
  if (const auto* inner = std::get_if<swim::Event>(&event)) {
    log_event(*hooks_, *inner);
    if (auto text = warning_text(*inner, driver_->agent().swim())) hooks_->warn(*std::move(text));
    hooks_->handle(*inner);
  }
  if (std::holds_alternative<swim::LeaveCompleted>(event)) {
    has_left_ = true;
    report_local_member();
  }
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

// Swim has no events about the local member, but memberlist's users expect them.
void MemberlistImpl::report_local_member() {
  const swim::Agent& agent = driver_->agent();
  const swim::MemberInfo self = *agent.member(agent.swim().config().name);
  const bool is_alive = self.state == swim::State::kAlive;
  const auto before =
      std::exchange(reported_meta_, is_alive ? std::optional(self.meta) : std::nullopt);
  if (before == reported_meta_) return;
  if (!is_alive) return hooks_->handle(swim::Left{self});
  if (!before) return hooks_->handle(swim::Joined{self});
  hooks_->handle(swim::Updated{self});
}

// ---- calls ----

api::Executor::Task MemberlistImpl::after_hooks(bool is_from_handler, api::Executor::Task task) {
  if (is_from_handler) return task;
  return [this, task = std::move(task)] { hooks_->after_hooks(task); };
}

bool MemberlistImpl::leave(Instant now) {
  swim::Agent& agent = driver_->agent();
  if (!agent.is_leaving()) has_left_ = false;  // it may have joined again after it had left
  seeds().clear();                             // they would merge this cluster with the next one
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
  with_agent([&](swim::Agent&, Instant) { driver_->flush_metadata(done); });
}

Subscription MemberlistImpl::watch(const api::MetadataKey& prefix, SharedHandler handler) {
  Subscription out;
  const auto ran = with_store([&](swim::Agent&, Instant) {
    out = watchers_.add(executor_, api::to_store_key(prefix), std::move(handler));
    notify_watchers();
  });
  if (!ran) return Subscription(ran.error());
  return out;
}

}  // namespace ginnel::gossip

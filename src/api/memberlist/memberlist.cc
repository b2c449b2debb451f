// The public handle. Each call starts on the I/O thread.
#include <ginnel/memberlist.h>

#include "api/memberlist/memberlist_impl.h"
#include "api/memberlist/memberlist_options.h"
#include "base/host_port.h"
#include "base/name_pattern.h"
#include "base/problems.h"
#include "gossip/drop_error.h"
#include "io/resolve.h"

namespace ginnel::gossip {
namespace {

std::vector<MemberSnapshot> list_members(MemberlistImpl& impl, bool include_departed) {
  std::vector<MemberSnapshot> out;
  impl.with_agent([&](swim::Agent& agent, Instant) {
    for (const swim::MemberInfo& member : agent.members()) {
      const bool is_live =
          member.state == swim::State::kAlive || member.state == swim::State::kSuspect;
      if (is_live || include_departed) out.push_back(to_public_member(member));
    }
  });
  return out;
}

Error invalid_address_error(std::string_view operation, const std::string& text) {
  return {Errc::kUsage,
          std::string(operation) + " \"" + text + "\": must be ADDR, ADDR:PORT, NAME or NAME:PORT",
          ""};
}

// Serf would misread a raw message as one of its own.
Error raw_message_error(const std::string& operation) {
  return {Errc::kWrongApp, operation + ": raw messages are not supported in a serf cluster", ""};
}

Result<void, Error> to_result(const Result<void, swim::Drop>& result,
                              const std::string& operation) {
  if (!result) return Fail(drop_error(result.error(), operation));
  return {};
}

using SendFn = std::function<Result<void, swim::Drop>(swim::Agent&, Instant)>;

// Runs `send` on the I/O thread.
Result<void, Error> run_send(MemberlistImpl& impl, const std::string& operation,
                             const SendFn& send) {
  return impl.run(operation, [&](swim::Agent& agent, Instant now) -> Result<void, Error> {
    if (agent.app() == swim::AppProtocol::kSerf) return Fail(raw_message_error(operation));
    return to_result(send(agent, now), operation);
  });
}

// Runs `start(agent, now, done, token)` on the I/O thread.
template <class T>
Future<Result<T, Error>> start_on_agent(MemberlistImpl& impl, std::string_view operation,
                                        const auto& start) {
  return api::start_call<T>(&impl, [&](const auto& done, const auto& token) {
    if (!impl.with_agent([&](swim::Agent& agent, Instant now) { start(agent, now, done, token); }))
      done(Fail(shutdown_error(operation)));
  });
}

template <class T>
const T* swim_event(const swim::AgentEvent& event) {
  return std::get_if<T>(std::get_if<swim::Event>(&event));
}

// Collects the outcomes of one join().
struct JoinProgress {
  void handle(const swim::AgentEvent& event) {
    if (const auto* done = swim_event<swim::JoinDone>(event)) {
      joined += pending.erase(done->via);
    } else if (const auto* failed = swim_event<swim::JoinFailed>(event)) {
      if (pending.erase(failed->via) > 0) reason = join_error(*failed);
    } else if (const auto* taken = swim_event<swim::NameTaken>(event)) {
      if (pending.erase(taken->via) == 0) return;
      reason = {Errc::kNameTaken,
                "join " + taken->via.text() + ": name " + taken->holder.name +
                    " is already in use at " + taken->holder.endpoint.text(),
                "choose another name"};
    }
  }
  Result<std::size_t, Error> result() const {
    if (joined > 0) return joined;
    if (reason) return Fail(*reason);
    return Fail(Error{pending.empty() ? Errc::kUnreachable : Errc::kTimeout,
                      "join: no response from any address", ""});
  }

  std::set<Endpoint> pending;
  std::size_t joined = 0;
  std::optional<Error> reason;
};

}  // namespace

Memberlist::Memberlist(std::unique_ptr<MemberlistImpl> impl) : impl_(std::move(impl)) {}
Memberlist::Memberlist(Memberlist&&) noexcept = default;
Memberlist& Memberlist::operator=(Memberlist&& other) noexcept {
  if (this == &other) return *this;
  MemberlistImpl::destroy(impl_);
  impl_ = std::move(other.impl_);
  return *this;
}
Memberlist::~Memberlist() { MemberlistImpl::destroy(impl_); }

Result<Memberlist, Error> Memberlist::create(MemberlistOptions options) {
  auto impl = MemberlistImpl::create(std::move(options));
  if (!impl) return Fail(with_library_hint(impl.error()));
  return Memberlist(*std::move(impl));
}

Future<Result<std::size_t, Error>> Memberlist::join(const std::vector<std::string>& addresses,
                                                    const JoinOptions& options) {
  const auto progress = std::make_shared<JoinProgress>();
  std::optional<Error> invalid;
  for (const std::string& address : addresses) {
    const auto at = HostPort::parse(address);
    if (!at) {
      invalid = invalid_address_error("join", address);
      break;
    }
    const auto found = io::resolve(at->host, at->port.value_or(swim::kDefaultPort));
    progress->pending.insert(found.begin(), found.end());
    if (found.empty())
      progress->reason = {Errc::kUnreachable, "join " + address + ": cannot resolve host name", ""};
  }
  const bool is_from_handler = impl_ && impl_->executor()->in_handler();
  return start_on_agent<std::size_t>(
      *impl_, "join", [&](swim::Agent& agent, Instant now, const auto& done, const auto& token) {
        if (invalid) return done(Fail(*invalid));
        const auto finish = [progress, done] { done(progress->result()); };
        if (progress->pending.empty()) return finish();
        for (const Endpoint& target : progress->pending) agent.join(now, target);
        // Once nothing is pending, `progress` is constant, so the handler thread may read it.
        const auto on_event = [progress, finish = impl_->after_hooks(is_from_handler, finish)](
                                  const swim::AgentEvent& event) {
          if (progress->pending.empty()) return;
          progress->handle(event);
          if (progress->pending.empty()) finish();
        };
        impl_->await(options.timeout, token, on_event, finish);
      });
}

Future<Result<void, Error>> Memberlist::leave(const LeaveOptions& options) {
  const bool is_from_handler = impl_ && impl_->executor()->in_handler();
  return start_on_agent<void>(
      *impl_, "leave", [&](swim::Agent&, Instant now, const auto& done, const auto& token) {
        if (impl_->leave(now)) return done({});
        const auto finish = impl_->after_hooks(is_from_handler, [done] { done({}); });
        const auto on_event = [finish](const swim::AgentEvent& event) {
          if (std::holds_alternative<swim::LeaveCompleted>(event)) finish();
        };
        impl_->await(options.timeout, token, on_event, [done, impl = impl_.get()] {
          if (impl->has_left()) return done({});  // only the hooks are late
          done(Fail(Error{Errc::kTimeout, "leave: timed out before the leave had propagated", ""}));
        });
      });
}

void Memberlist::shutdown() { impl_->shutdown(); }

std::vector<MemberSnapshot> Memberlist::members() const { return list_members(*impl_, false); }
std::vector<MemberSnapshot> Memberlist::all_members() const { return list_members(*impl_, true); }

MemberSnapshot Memberlist::local() const {
  MemberSnapshot out;
  impl_->with_agent([&](swim::Agent& agent, Instant) {
    out = to_public_member(*agent.member(agent.swim().config().name));
  });
  return out;
}

std::string Memberlist::name() const {
  std::string out;
  impl_->with_agent([&](swim::Agent& agent, Instant) { out = agent.swim().config().name; });
  return out;
}

std::string Memberlist::address() const {
  std::string out;
  impl_->with_agent(
      [&](swim::Agent& agent, Instant) { out = agent.swim().config().advertise.text(); });
  return out;
}

int Memberlist::health_score() const {
  int out = 0;
  impl_->with_agent([&](swim::Agent& agent, Instant) { out = agent.swim().health_score(); });
  return out;
}

// ---- messages ----

Result<void, Error> Memberlist::update_node(std::span<const std::byte> meta) {
  return impl_->run("update", [&](swim::Agent& agent, Instant now) {
    return to_result(agent.set_meta(now, meta), "update");
  });
}

Result<void, Error> Memberlist::send_best_effort(std::string_view name,
                                                 std::span<const std::byte> message) {
  return run_send(*impl_, "send to " + std::string(name), [&](swim::Agent& agent, Instant now) {
    return agent.send_best_effort(now, name, message);
  });
}

Future<Result<void, Error>> Memberlist::send_reliable(std::string_view name,
                                                      std::span<const std::byte> message,
                                                      const ReliableOptions& options) {
  const std::string operation = "send to " + std::string(name);
  const auto no_response = [operation](Errc code) {
    return Fail(Error{code, operation + ": no response", ""});
  };
  return start_on_agent<void>(
      *impl_, "send", [&](swim::Agent& agent, Instant now, const auto& done, const auto& token) {
        if (agent.app() == swim::AppProtocol::kSerf)
          return done(Fail(raw_message_error(operation)));
        const auto stream = agent.send_reliable(now, name, message);
        if (!stream) return done(Fail(drop_error(stream.error(), operation)));
        const auto on_event = [=](const swim::AgentEvent& event) {
          const auto* ended = swim_event<swim::SendDone>(event);
          if (!ended || ended->stream != *stream) return;
          done(ended->sent ? Result<void, Error>() : no_response(Errc::kUnreachable));
        };
        impl_->await(options.timeout, token, on_event, [=] { done(no_response(Errc::kTimeout)); });
      });
}

Result<void, Error> Memberlist::send_to(const std::string& address,
                                        std::span<const std::byte> message) {
  const auto to = parse_endpoint(address, "send to", swim::kDefaultPort);
  if (!to) return Fail(to.error());
  return run_send(*impl_, "send to " + address,
                  [&](swim::Agent& agent, Instant) { return agent.send_to(*to, message); });
}

Result<void, Error> Memberlist::broadcast(std::span<const std::byte> message,
                                          const BroadcastOptions& options) {
  return run_send(*impl_, "broadcast", [&](swim::Agent& agent, Instant now) {
    return agent.broadcast(now, message, options.subject);
  });
}

// Concurrent pings to the same member share a result.
Future<Result<Memberlist::Nanoseconds, Error>> Memberlist::ping(std::string_view name) {
  const std::string operation = "ping " + std::string(name);
  const Error no_response{Errc::kUnreachable, operation + ": no response", ""};
  return start_on_agent<Nanoseconds>(
      *impl_, "ping", [&](swim::Agent& agent, Instant now, const auto& done, const auto& token) {
        if (const auto started = agent.ping(now, name); !started)
          return done(Fail(drop_error(started.error(), operation)));
        const auto on_event = [=, target = std::string(name)](const swim::AgentEvent& event) {
          const auto* ended = swim_event<swim::PingDone>(event);
          if (!ended || ended->name != target) return;
          if (!ended->rtt) return done(Fail(no_response));
          done(*ended->rtt);
        };
        const Nanoseconds timeout = agent.swim().config().probe_timeout + 1s;  // after PingDone
        impl_->await(timeout, token, on_event, [=] { done(Fail(no_response)); });
      });
}

Future<Result<QueryResult, Error>> Memberlist::query(std::string_view name,
                                                     std::span<const std::byte> data,
                                                     const QueryOptions& options) {
  return start_on_agent<QueryResult>(
      *impl_, "query", [&](swim::Agent& agent, Instant now, const auto& done, const auto&) {
        const auto started = impl_->queries().start(agent, now, name, data, options, done);
        if (!started) done(Fail(started.error()));
      });
}

Subscription Memberlist::on_query(std::string_view name,
                                  std::function<void(const Request&)> handler) {
  if (name.empty() || !handler)
    return Subscription(Error{Errc::kUsage, "on_query: needs a name and a handler", ""});
  if (auto error = check_wildcards(name)) return Subscription(*std::move(error));
  return impl_->on_query(name, std::move(handler));
}

// ---- pekonode compatibility ----

Future<Result<void, Error>> Memberlist::publish(std::span<const std::byte> data) {
  return metadata().publish(data);
}

std::optional<Data> Memberlist::read() const {
  auto value = metadata().read().get();
  if (!value || !*value) return std::nullopt;
  return std::move((*value)->data);
}

void Memberlist::stop() {
  impl_->with_agent([](swim::Agent& agent, Instant now) { agent.set_heartbeats(now, false); });
}

void Memberlist::start() {
  impl_->with_agent([](swim::Agent& agent, Instant now) { agent.set_heartbeats(now, true); });
}

Result<void, Error> Memberlist::set(const std::string& address) {
  if (!HostPort::parse(address)) return Fail(invalid_address_error("set", address));
  return impl_->run("set", [&](swim::Agent&, Instant) -> Result<void, Error> {
    if (impl_->seeds().add(address)) return {};
    return Fail(Error{Errc::kTooLarge, "set: too many seed addresses (max 256)", ""});
  });
}

Metadata Memberlist::metadata() const { return Metadata(impl_.get()); }

}  // namespace ginnel::gossip

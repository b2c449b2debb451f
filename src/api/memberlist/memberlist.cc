// The public handle. Each call runs synchronously on the member's thread.
#include <ginnel/memberlist.h>

#include "api/memberlist/memberlist_impl.h"
#include "api/memberlist/memberlist_options.h"
#include "runtime/gossip/drop_error.h"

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

using SendFn = std::function<Result<void, swim::Drop>(swim::Agent&, Instant)>;

// Runs `send` on the member's thread.
Result<void, Error> run_send(MemberlistImpl& impl, const std::string& operation,
                             const SendFn& send) {
  Result<void, Error> out;
  const bool ran = impl.with_agent([&](swim::Agent& agent, Instant now) {
    if (agent.app() == swim::AppProtocol::kSerf) {
      out = Fail(raw_message_error(operation));
      return;
    }
    const auto sent = send(agent, now);
    if (!sent) out = Fail(api::reword_for_library(drop_error(sent.error(), operation)));
  });
  return ran ? out : Result<void, Error>(Fail(shutdown_error(operation)));
}

}  // namespace

Memberlist::Memberlist(std::unique_ptr<MemberlistImpl> impl) : impl_(std::move(impl)) {}
Memberlist::Memberlist(Memberlist&&) noexcept = default;
Memberlist& Memberlist::operator=(Memberlist&& other) noexcept {
  if (this != &other) MemberlistImpl::destroy(std::exchange(impl_, std::move(other.impl_)));
  return *this;
}
Memberlist::~Memberlist() { MemberlistImpl::destroy(std::move(impl_)); }

Result<Memberlist, Error> Memberlist::create(MemberlistOptions options) {
  auto impl = MemberlistImpl::create(std::move(options));
  if (!impl) return Fail(api::reword_for_library(impl.error()));
  return Memberlist(*std::move(impl));
}

Result<std::size_t, Error> Memberlist::join(const std::vector<std::string>& addresses,
                                            Nanoseconds timeout) {
  return impl_->join(addresses, timeout);
}

Result<void, Error> Memberlist::leave(Nanoseconds timeout) { return impl_->leave(timeout); }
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
  Result<void, Error> out = Fail(shutdown_error("update"));
  impl_->with_agent([&](swim::Agent& agent, Instant now) {
    out = {};
    if (const auto set = agent.set_meta(now, meta); !set) {
      out = Fail(api::reword_for_library(drop_error(set.error(), "update")));
    }
  });
  return out;
}

Result<void, Error> Memberlist::send_best_effort(std::string_view name,
                                                 std::span<const std::byte> message) {
  return run_send(*impl_, "send to " + std::string(name), [&](swim::Agent& agent, Instant now) {
    return agent.send_best_effort(now, name, message);
  });
}

Result<void, Error> Memberlist::send_reliable(std::string_view name,
                                              std::span<const std::byte> message,
                                              Nanoseconds timeout) {
  return impl_->send_reliable(name, message, timeout);
}

Result<void, Error> Memberlist::send_to(const std::string& address,
                                        std::span<const std::byte> message) {
  const auto to = parse_endpoint(address, "send to", swim::kDefaultPort);
  if (!to) return Fail(to.error());
  return run_send(*impl_, "send to " + address,
                  [&](swim::Agent& agent, Instant) { return agent.send_to(*to, message); });
}

Result<void, Error> Memberlist::broadcast(std::span<const std::byte> message,
                                          std::string_view subject) {
  return run_send(*impl_, "broadcast", [&](swim::Agent& agent, Instant now) {
    return agent.broadcast(now, message, subject);
  });
}

Result<Memberlist::Nanoseconds, Error> Memberlist::ping(std::string_view name) {
  return impl_->ping(name);
}

Result<QueryResult, Error> Memberlist::query(std::string_view name, std::span<const std::byte> data,
                                             const QueryOptions& options) {
  return impl_->query(name, data, options);
}

Subscription Memberlist::on_query(std::string_view name,
                                  std::function<void(const Request&)> handler) {
  return impl_->on_query(name, std::move(handler));
}

// ---- pekonode compatibility ----

Result<void, Error> Memberlist::publish(std::span<const std::byte> data) {
  return metadata().publish(data).get();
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

Result<void, Error> Memberlist::set(const std::string& address) { return impl_->add_seed(address); }

Metadata Memberlist::metadata() const { return Metadata(impl_.get()); }

}  // namespace ginnel::gossip

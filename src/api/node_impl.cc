#include "api/node_impl.h"

#include <algorithm>

namespace ginnel::api {
namespace {

// How long closing waits for stream data and acknowledgments.
constexpr Nanoseconds kControlLinger = 1s;

HubInfo hub_info(const node::HubStatus& hub) {
  return {
      .id = hub.id, .name = hub.name, .state = hub.state, .endpoint = hub.endpoint, .rtt = hub.rtt};
}

}  // namespace

NodeImpl::NodeImpl(std::unique_ptr<Driver> driver, Nanoseconds linger)
    : Backend(driver->executor(), linger), driver_(std::move(driver)) {
  driver_->start([this](node::Node&, Instant now, const node::Event& event) {
    if (broker_) broker_->handle(now, event);
    if (std::holds_alternative<node::HubChanged>(event)) executor()->notify();
  });
  driver_->with_core([this](node::Node& core, Instant) {
    id_ = core.self().id;
    name_ = core.self().name;
    client_id_ = broker_.emplace(core).connect(
        [this](broker::Notification notification) { client().handle(std::move(notification)); });
  });
}

void NodeImpl::transmit() {
  driver().with_core([this](node::Node&, Instant now) {
    for (const broker::Command& command : client().outgoing()->take()) {
      const bool is_valid = broker_->execute(now, client_id_, command);
      GINNEL_ASSERT(is_valid);
    }
  });
}

void NodeImpl::disconnect(Nanoseconds linger) {
  driver().with_core([this](node::Node& core, Instant now) {
    broker_->disconnect(now, client_id_);
    // The node now holds what the client has returned, except published messages.
    unhandled_ = std::max(core.receiver().stop(now), client().unhandled());
  });
  driver().wait_until([](const node::Node& core) { return core.messages().outstanding() == 0; },
                      std::min(linger, kControlLinger));
  driver().close();
  broker_->lookups() = {};  // fails the calls that wait for them
}

std::optional<MasterInfo> NodeImpl::master() {
  std::optional<MasterInfo> out;
  driver().with_core([&](node::Node& core, Instant now) { out = broker::master_info(core, now); });
  return out;
}

void NodeImpl::look_up(const node::Lookup& lookup, const CancelToken& token,
                       const Driver::Work& work) {
  driver().with_core([&](node::Node& core, Instant now) {
    broker_->lookups().run(core.lookups(), now, lookup, [&core, token, work](Instant at) {
      if (!token->is_ready()) work(core, at);
    });
  });
}

void NodeImpl::administer(const AdminRequest& request, AdminDone done, const CancelToken& token) {
  const auto start = [&](const auto& action) {
    if constexpr (requires { action.peer; }) {
      this->look_up({{action.peer}}, token, [this, request, done](node::Node&, Instant) {
        driver().administer(request, done);
      });
    } else {
      driver().administer(request, done);
    }
  };
  std::visit(start, request.action);
}

void NodeImpl::wait_for_rules(Nanoseconds timeout) {
  driver().wait_until(broker::has_access_rules, timeout);
}

std::vector<PeerInfo> NodeImpl::peers() {
  std::vector<PeerInfo> out;
  driver().with_core(
      [&](node::Node& core, Instant now) { out = core.status().snapshot(now).peers; });
  return out;
}

std::vector<HubInfo> NodeImpl::hubs() {
  std::vector<HubInfo> out;
  driver().with_core([&](node::Node& core, Instant) {
    for (const node::HubStatus& hub : core.status().hubs()) out.push_back(hub_info(hub));
  });
  return out;
}

void NodeImpl::members(ResultCallback<std::vector<MemberInfo>> done, const CancelToken& token) {
  look_up({.wants_all = true}, token,
          [done](node::Node& core, Instant) { done(core.cluster().members()); });
}

std::map<std::string, std::string> NodeImpl::tags() {
  std::map<std::string, std::string> out;
  driver().with_core([&](node::Node& core, Instant) {
    if (const swim::Agent* agent = core.cluster().agent()) out = agent->tags();
  });
  return out;
}

Result<void, Error> NodeImpl::change_tags(const std::map<std::string, std::string>& set,
                                          const std::vector<std::string>& del) {
  Result<void, Error> out = Fail(node_closed_error());
  driver().with_core(
      [&](node::Node& core, Instant now) { out = core.cluster().change_tags(now, set, del); });
  return out;
}

void NodeImpl::path(const std::string& peer, ResultCallback<PathInfo> done,
                    const CancelToken& token) {
  look_up({{peer}}, token, [peer, done](node::Node& core, Instant now) {
    const auto id = core.resolve(peer);
    if (!id) return done(Fail(id.error()));
    if (const auto info = core.status().peer_info(now, *id)) return done(info->path);
    done(Fail(unknown_peer_error(peer)));
  });
}

void NodeImpl::reason(const std::string& peer, ResultCallback<std::vector<Attempt>> done,
                      const CancelToken& token) {
  look_up({{peer}}, token, [peer, done](node::Node& core, Instant now) {
    const auto id = core.resolve(peer);
    if (!id) return done(Fail(id.error()));
    done(core.status().path_attempts(now, *id));
  });
}

Result<void, Error> NodeImpl::with_store(const AgentWork& work) {
  Result<void, Error> out = Fail(node_closed_error());
  driver().with_core([&](node::Node& core, Instant now) {
    if (swim::Agent* const agent = core.cluster().agent()) {
      work(*agent, now);
      out = {};
    } else {
      out = Fail(Error{Errc::kUsage, "gossip is disabled on this node", ""});
    }
  });
  return out;
}

}  // namespace ginnel::api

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

// Lost records may never come back, so they are not worth waiting for.
bool has_rules(const node::Node& core, Instant) {
  return !core.replication().is_incomplete() || core.replication().has_lost_records();
}

bool is_online(const node::Node& core, Instant now) {
  for (const node::HubStatus& hub : core.status().hubs()) {
    if (hub.state == PeerState::kOnline) return has_rules(core, now);
  }
  return false;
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
  driver().wait_until(
      [](const node::Node& core, Instant) { return core.messages().outstanding() == 0; },
      std::min(linger, kControlLinger));
  driver().close();
}

std::optional<MasterInfo> NodeImpl::master() {
  std::optional<MasterInfo> out;
  driver().with_core([&](node::Node& core, Instant now) { out = broker::master_info(core, now); });
  return out;
}

void NodeImpl::look_up(const node::Lookup& lookup) {
  const auto is_done = std::make_shared<std::atomic<bool>>(false);
  bool is_deferred = false;
  driver().with_core([&](node::Node& core, Instant now) {
    is_deferred = broker_->lookups().defer(core.lookups(), now, lookup, [this, is_done](Instant) {
      *is_done = true;
      executor()->notify();
    });
  });
  if (is_deferred)
    executor()->wait_until([&] { return is_done->load(); }, kWaitMax, Executor::Handlers::kHold);
}

AdminResult NodeImpl::administer(const AdminRequest& request) {
  const auto look_up_peer = [this](const auto& action) {
    if constexpr (requires { action.peer; }) this->look_up({{std::string(action.peer)}});
  };
  std::visit(look_up_peer, request.action);
  return driver().administer(request);
}

void NodeImpl::wait_for_rules(Nanoseconds timeout) { driver().wait_until(has_rules, timeout); }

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

std::vector<MemberInfo> NodeImpl::members() {
  look_up({.wants_all = true});
  std::vector<MemberInfo> out;
  driver().with_core([&](node::Node& core, Instant) { out = core.cluster().members(); });
  return out;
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

std::optional<PathInfo> NodeImpl::path(std::string_view peer) {
  look_up({{std::string(peer)}});
  std::optional<PathInfo> out;
  driver().with_core([&](node::Node& core, Instant now) {
    const auto id = core.resolve(peer);
    if (!id) return;
    if (const auto info = core.status().peer_info(now, *id)) out = info->path;
  });
  return out;
}

std::vector<Attempt> NodeImpl::reason(std::string_view peer) {
  look_up({{std::string(peer)}});
  std::vector<Attempt> out;
  driver().with_core([&](node::Node& core, Instant now) {
    if (const auto id = core.resolve(peer)) out = core.status().path_attempts(now, *id);
  });
  return out;
}

bool NodeImpl::wait_online(Nanoseconds timeout) { return driver().wait_until(is_online, timeout); }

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

void NodeImpl::wait_for_store(const std::function<bool()>& condition, Nanoseconds timeout) {
  (void)executor()->wait_until(condition, timeout, Executor::Handlers::kHold);
}

}  // namespace ginnel::api

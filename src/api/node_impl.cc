#include "api/node_impl.h"

#include <algorithm>

#include "node/members/gossip/cluster.h"
#include "node/messaging/message_sender.h"
#include "node/node.h"

namespace ginnel::api {
namespace {

// How long closing waits for stream data and acknowledgments.
constexpr Nanoseconds kControlLinger = 1s;

}  // namespace

NodeImpl::NodeImpl(std::unique_ptr<Driver> driver, Nanoseconds linger)
    : Backend(driver->executor(), linger), driver_(std::move(driver)) {
  driver_->start([this](node::Node&, Instant now, const node::Event& event) {
    if (broker_) broker_->handle(now, event);
  });
  driver_->with_core([this](node::Node& core, Instant) {
    set_self({core.self().id, core.self().name, {}, {}});
    client_id_ = broker_.emplace(core).connect(
        [this](broker::Notification notification) { client().handle(std::move(notification)); });
  });
}

bool NodeImpl::holds(bool (*condition)(const node::Node&)) {
  bool result = false;
  driver_->with_core([&](const node::Node& core, Instant) { result = condition(core); });
  return result;
}

void NodeImpl::transmit() {
  driver_->with_core([this](node::Node&, Instant now) {
    for (const broker::Command& command : client().outgoing()->take()) {
      const bool is_valid = broker_->execute(now, client_id_, command);
      GINNEL_ASSERT(is_valid);
    }
  });
}

void NodeImpl::disconnect(const Linger& linger) {
  driver_->with_core([this](node::Node& core, Instant now) {
    broker_->disconnect(now, client_id_);
    // The node now holds what the client has returned, except published messages.
    unhandled_ = std::max(core.receiver().stop(now), client().unhandled());
  });
  const auto has_sent_all = [](const node::Node& core) {
    return core.messages().outstanding() == 0;
  };
  linger.wait([&] { return holds(has_sent_all); }, std::min(linger.remaining(), kControlLinger));
  driver_->close();
  broker_->lookups() = {};  // fails the calls that wait for them
}

void NodeImpl::administer(const AdminRequest& request, AdminDone done, const CancelToken& token) {
  node::Lookup lookup;
  std::visit(
      [&](const auto& action) {
        if constexpr (requires { action.peer; }) lookup.peers = {action.peer};
      },
      request.action);
  if (lookup.peers.empty()) return driver_->administer(request, done);
  driver_->with_core([&](node::Node& core, Instant now) {
    broker_->lookups().run(core.lookups(), now, lookup, [this, request, done, token](Instant) {
      if (!token->is_ready()) driver_->administer(request, done);
    });
  });
}

void NodeImpl::wait_for_rules(Nanoseconds timeout, const std::stop_token& stop) {
  // An external loop's handlers must not run on this thread.
  executor()->wait_across_turns(
      stop, [&] { return holds(broker::has_access_rules); }, timeout, Executor::Handlers::kHold);
}

Result<void, Error> NodeImpl::with_store(const AgentWork& work) {
  Result<void, Error> out = Fail(node_closed_error());
  driver_->with_core([&](node::Node& core, Instant now) {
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

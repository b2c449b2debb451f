#include "daemon/api/wait_api.h"

#include <algorithm>

#include "base/peer_spec.h"
#include "daemon/api/wait_reason.h"
#include "io/clock.h"
#include "local_api/status/documents.h"
#include "local_api/status/peers.h"
#include "node/messaging/pings.h"
#include "node/node.h"
#include "node/reporting/status_view.h"

namespace ginnel::daemon {
namespace {

// Some conditions have no node event, so poll.
constexpr Nanoseconds kWaitPollInterval = 50ms;
constexpr Nanoseconds kWaitPingInterval = 1s;  // a ping triggers 30 s of path discovery
constexpr std::string_view kWaitConditions[] = {"online", "direct", "rules", "names", "hub"};

// WireGuard clients have no Id, and their path is always direct.
bool is_online_wg_client(const node::Node& node, const std::string& name) {
  return std::ranges::any_of(node.status().wg_clients(io::now()), [&](const PeerInfo& peer) {
    return peer.name == name && peer.state == PeerState::kOnline;
  });
}

}  // namespace

WaitApi::WaitApi(runtime::Engine& engine, HostView& host)
    : engine_(engine), host_(host), alarm_(engine.loop().add_alarm([this] { check_all(); })) {}

WaitApi::~WaitApi() { engine_.loop().remove(alarm_); }

void WaitApi::wait(const doc::WaitRequest& request, const local_api::Responder& responder) {
  if (std::ranges::count(kWaitConditions, request.condition) == 0) {
    return responder.fail(
        {Errc::kUsage, "unknown condition \"" + request.condition + "\"", "ginnel wait --help"});
  }
  const Instant now = io::now();
  Condition condition{responder,  request.condition, request.peer,
                      request.at, std::nullopt,      now + kWaitNoticeDelay};
  if (request.timeout) condition.deadline = now + *request.timeout;
  const auto start = [this, condition] {
    conditions_.push_back(condition);
    check_all();
  };
  if (condition.peer.empty()) return start();
  // Another program may just have removed the peer's name.
  const Nanoseconds timeout = request.timeout.value_or(Reconciler::kQueryTimeout);
  host_.after_checking_names(start, std::min(timeout, Reconciler::kQueryTimeout));
}

void WaitApi::check_all() {
  const Instant now = io::now();
  const node::StatusSnapshot status = engine_.node().status().snapshot_without_peers(now);
  std::erase_if(conditions_,
                [&](Condition& condition) { return try_complete(condition, status, now); });
  if (!conditions_.empty()) engine_.loop().set(alarm_, now + kWaitPollInterval);
}

bool WaitApi::try_complete(Condition& condition, const node::StatusSnapshot& status,
                           Instant now) const {
  if (const node::HubStatus* hub = find_matching_hub(condition, status)) {
    condition.responder.ok(doc::encode(doc::WaitResult{doc::Hub{*hub}}));
    return true;
  }
  condition.awaits_name = is_satisfied(condition, status);
  if (condition.awaits_name && are_names_ready(condition)) {
    // The peer or the rules may have brought routes, which the caller is about to use.
    host_.after_network_updates([responder = condition.responder] { responder.ok(R"({"v":1})"); },
                                Reconciler::kQueryTimeout);
    return true;
  }
  if (PeerSpec::parse(condition.peer, status.network).has_foreign_domain()) {
    condition.responder.fail(foreign_domain_error(condition.peer, status.network));
    return true;
  }
  if (condition.deadline && *condition.deadline <= now) {
    condition.responder.fail(timeout_error(condition));
    return true;
  }
  // Ping the peer, because path discovery runs only while there is traffic.
  if (condition.kind == "direct" && condition.ping_at <= now) {
    constexpr std::uint64_t kUntrackedPingId = 0;
    condition.ping_at = now + kWaitPingInterval;
    (void)engine_.node().pings().send(now, condition.peer, kUntrackedPingId, 1, 0);
  }
  if (condition.notify_at && *condition.notify_at <= now) {
    condition.notify_at.reset();
    condition.responder.note(pending_reason(condition) + "; waiting");
  }
  return condition.responder.cancelled();
}

// A script that waits for a peer is likely to resolve its name next.
bool WaitApi::are_names_ready(const Condition& condition) const {
  if (condition.peer.empty() && condition.kind != "names") return true;
  const auto id = engine_.node().resolve(condition.peer);
  const std::string name = id ? lookup_peer(engine_.node(), *id).name : condition.peer;
  return host_.is_name_published(name);
}

const node::HubStatus* WaitApi::find_matching_hub(const Condition& condition,
                                                  const node::StatusSnapshot& status) {
  const auto it = std::ranges::find_if(status.hubs, [&](const node::HubStatus& hub) {
    return hub.state == PeerState::kOnline &&
           std::ranges::count(condition.hub_endpoints, hub.endpoint) > 0;
  });
  return condition.kind != "hub" || it == status.hubs.end() ? nullptr : &*it;
}

bool WaitApi::is_satisfied(const Condition& condition, const node::StatusSnapshot& status) const {
  if (condition.kind == "hub") return false;  // see find_matching_hub()
  const node::RecordService& records = engine_.node().replication();
  if (records.is_incomplete() && !records.has_lost_records()) return false;
  if (condition.kind == "rules") return true;
  if (condition.kind == "names") {
    const node::Node& node = engine_.node();
    return node.directory_client().is_loaded() || (node.is_hub() && !node.hub_client().is_lost());
  }
  if (condition.peer.empty()) {
    return std::ranges::any_of(
        status.hubs, [](const node::HubStatus& hub) { return hub.state == PeerState::kOnline; });
  }
  const auto id = engine_.node().resolve(condition.peer);
  if (!id) return is_online_wg_client(engine_.node(), condition.peer);
  if (*id == status.id) return true;
  const PeerInfo info = lookup_peer(engine_.node(), *id);
  if (condition.kind == "direct") return doc::is_direct(info.path.kind);
  return info.state == PeerState::kOnline;
}

std::string WaitApi::pending_reason(const Condition& condition) const {
  if (condition.peer.empty()) return "no hub has responded yet";
  if (condition.awaits_name) return condition.peer + " does not resolve on this host yet";
  const auto reason = wait_reason(engine_.node(), io::now(), condition.peer);
  return reason.value_or(condition.peer + " is not " + condition.kind + " yet");
}

Error WaitApi::timeout_error(const Condition& condition) const {
  if (condition.peer.empty()) {
    for (const node::HubStatus& hub : engine_.node().status().hubs()) {
      if (hub.diagnosis) return *hub.diagnosis;
    }
    if (const auto closed = engine_.node().replication().incompleteness())
      return {Errc::kTimeout, closed->text, "ginnel status"};
    return {Errc::kTimeout, "timed out waiting for a hub", "ginnel status"};
  }
  if (condition.awaits_name) {
    return {Errc::kTimeout, condition.peer + " is online, but does not resolve on this host",
            "run `ginnel doctor`, or set dns.names to \"off\" if you do not need names"};
  }
  const auto id = engine_.node().resolve(condition.peer);
  const bool is_wg_client = engine_.node().is_unresolvable(condition.peer);
  if (!id && !is_wg_client) return id.error();
  return {Errc::kTimeout, condition.peer + " was not " + condition.kind + " before the timeout",
          "ginnel why " + condition.peer};
}

}  // namespace ginnel::daemon

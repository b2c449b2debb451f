#include "node/routes/router_monitor.h"

#include "node/common/ping_ids.h"
#include "proto/wire/ping.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kRouteIdleTimeout = 10s;
// Idle time after which a router is pinged.
constexpr Nanoseconds kRouterSilence = 500ms;
// Counts missed pings rather than time, so that a local stall does not cause a failover.
constexpr int kRouterPingsMax = 6;
// A standby must have been active this recently to take over.
constexpr Nanoseconds kRouterLivenessWindow = 1500ms;

}  // namespace

Id RouterMonitor::choose(Instant now, const Id& current, const std::vector<Id>& routers) {
  if (!is_in_use(now, current)) return current;
  for (const Id& router : routers) ping_if_silent(now, router);
  if (routers_[current].unanswered < kRouterPingsMax) return current;
  const auto alive = std::ranges::find_if(routers, [&](const Id& router) {
    return router != current && received_since(now + -kRouterLivenessWindow, router);
  });
  return alive == routers.end() ? current : *alive;
}

bool RouterMonitor::is_in_use(Instant now, const Id& router) {
  std::optional<Instant> last_used = routers_[router].last_used;
  if (const Session* session = find(router)) {
    last_used = std::max(last_used, std::optional(Instant{session->traffic->last_sent_ns.load()}));
  }
  return last_used && now - *last_used < kRouteIdleTimeout;
}

bool RouterMonitor::received_since(Instant since, const Id& router) const {
  const Session* session = find(router);
  return session && session->is_ready() && session->last_activity() >= since;
}

void RouterMonitor::ping_if_silent(Instant now, const Id& id) {
  Router& router = routers_[id];
  if (router.last_ping == now) return;  // already pinged for another prefix
  if (router.last_ping && received_since(*router.last_ping, id)) router.unanswered = 0;
  if (received_since(now + -kRouterSilence, id)) return;
  router.last_ping = now;
  router.unanswered = std::min(router.unanswered + 1, kRouterPingsMax);
  Session* session = opener_->ensure_session(now, id);
  if (session && session->frames.empty()) {
    sessions_.push_frame(*session, wire::Ping{.id = kRouterProbeId});
  }
}

}  // namespace ginnel::node

#include "node/routing/routes/router_monitor.h"

#include "node/core/ping_ids.h"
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

Id RouterMonitor::choose(Instant now, const Prefix& range, const Id& current,
                         const std::vector<Id>& routers) {
  const bool is_used = is_in_use(now, current), is_blocked = health_.is_blocked(current, range);
  if (!is_used && !is_blocked) return current;
  for (const Id& router : routers) {
    const Peer* peer = directory_.find(router);
    if (is_used || (peer && peer->is_online() && !health_.is_blocked(router, range)))
      ping_if_silent(now, router);
  }
  const bool is_dead = routers_[current].unanswered >= kRouterPingsMax;
  if (!is_dead && !is_blocked) return current;
  Id out = current;
  for (const Id& router : routers) {
    if (router == current || !received_since(now + -kRouterLivenessWindow, router)) continue;
    if (!health_.is_blocked(router, range)) return router;
    if (is_dead && is_used) out = router;  // its firewall may allow selected traffic
  }
  return out;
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

// Failure detection for prefixes with several subnet routers. Pings only silent routers, and only
// while the route is in use or its router reports that it does not forward it.
#pragma once
#include "node/members/health_reports.h"

namespace ginnel::node {

class RouterMonitor : Component {
 public:
  static constexpr Nanoseconds kInterval = 250ms;

  RouterMonitor(const NodeContext& context, const HealthReports& health)
      : Component(context), opener_(context.services.opener), health_(health) {}

  // For packets sent by the control thread. Forwarding threads update their traffic counters
  // instead.
  void record_use(Instant now, const Id& router) { routers_[router].last_used = now; }
  // Returns `current` unless it is dead or blocked, and another router is better. Call every
  // kInterval.
  Id choose(Instant now, const Prefix& range, const Id& current, const std::vector<Id>& routers);

 private:
  struct Router {
    std::optional<Instant> last_used, last_ping;
    int unanswered = 0;  // consecutive pings
  };
  bool is_in_use(Instant now, const Id& router);
  bool received_since(Instant since, const Id& router) const;
  void ping_if_silent(Instant now, const Id& router);

  Service<SessionOpener> opener_;
  const HealthReports& health_;
  std::map<Id, Router> routers_;  // accepted routers only
};

}  // namespace ginnel::node

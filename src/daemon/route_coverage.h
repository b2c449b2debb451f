// Finds traffic that the operator expects in the tunnel, but that no router carries. Event loop
// thread only.
#pragma once
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class RouteCoverage {
 public:
  // Call periodically. Logs each problem when it appears. The first call reads the database, so it
  // must precede the event loop.
  void check(runtime::Engine& engine, Nanoseconds uptime);
  // The routes that this node uses and, on a hub, all those that the policy assigns.
  const std::vector<Error>& outages() const { return outages_; }
  // The rules in `routes.accept` that select no router. Only this node's owner can correct them.
  const std::vector<Error>& stale_rules() const { return stale_rules_; }

 private:
  std::optional<bool> had_assigned_exit_;  // since the kill switch was turned on; persistent
  std::vector<Error> outages_, stale_rules_;
};

}  // namespace ginnel::daemon

// Finds traffic that the operator expects in the tunnel, but that no router or gateway carries.
// Event loop thread only.
#pragma once
#include "daemon/routing/saved_scope.h"
#include "local_api/doc/status.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class RouteCoverage {
 public:
  // Call periodically. Logs each problem when it appears. The first call reads the database, so it
  // must precede the event loop. `scope` is null without a TUN device.
  void check(runtime::Engine& engine, const SavedScope* scope, Nanoseconds uptime);
  // The routes that this node uses and, on a hub, all those that the policy assigns, and the
  // gateways of all WireGuard clients.
  const std::vector<doc::Problem>& outages() const { return outages_; }
  // The subject of the outage of `range`, so that its other symptoms can share it. Empty if there
  // is none.
  std::string subject_for(const Prefix& range) const;
  // Likewise for the subnet route that leads to `destination`.
  std::string subject_for(const node::Node& node, const Address& destination) const;
  // The rules in `routes.accept` that select no router. Only this node's owner can correct them.
  const std::vector<doc::Problem>& stale_rules() const { return stale_rules_; }
  // This node's WireGuard clients whose files no longer lead to it.
  const std::vector<doc::Problem>& lost_clients() const { return lost_clients_; }

 private:
  std::optional<bool> had_assigned_exit_;  // since the kill switch was turned on; persistent
  std::vector<doc::Problem> outages_, stale_rules_, lost_clients_;
  Nanoseconds next_client_check_{};         // as an uptime
  std::map<Prefix, std::string> subjects_;  // of the ranges in outages_
};

}  // namespace ginnel::daemon

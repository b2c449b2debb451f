// The responses to GET /v1/status, /v1/peers and /v1/hubs. Event loop thread only.
#pragma once
#include "local_api/status/documents.h"
#include "local_api/status/recent_warnings.h"
#include "runtime/engine/engine.h"

namespace ginnel {

// Caches the health checks that visit every member of the registry.
class RegistryChecks {
 public:
  // How long periodic reports may ignore a change to the records.
  static constexpr Nanoseconds kReportDelay = 60s;

  // Repeats the checks if the records have changed and the results are at least `delay` old. In any
  // case, they are repeated after some minutes, because certificates expire.
  void update(const node::Node& node, Nanoseconds delay = 0s);
  const std::vector<std::string>& expiring_members() const { return expiring_members_; }
  const std::set<records::Hash>& overused_invitations() const { return overused_invitations_; }
  // On a hub, the number of WireGuard clients that each former gateway has left behind.
  const std::map<Id, std::size_t>& orphaned_clients() const { return orphaned_clients_; }
  // On a hub below the newest level, the members that must be ready for it. Otherwise empty.
  const std::vector<Id>& members_to_upgrade() const { return members_to_upgrade_; }

 private:
  Wall checked_at_;
  records::SetDigest digest_{};
  std::vector<std::string> expiring_members_;
  std::set<records::Hash> overused_invitations_;
  std::map<Id, std::size_t> orphaned_clients_;
  std::vector<Id> members_to_upgrade_;
};

// Returns the facts that do not depend on a daemon. The result refers to `rates`.
DaemonInfo engine_info(const runtime::Engine& engine, Instant started,
                       const RecentWarnings& warnings, const RegistryChecks& registry,
                       const TrafficRates& rates);

doc::Status status_response(const node::Node& node, const DaemonInfo& info,
                            const local_api::Page& page);
doc::Peers peers_response(const node::Node& node, const TrafficRates& rates,
                          const local_api::Page& page);
doc::Hubs hubs_response(const node::Node& node);

}  // namespace ginnel

// Exchanges HEALTH messages. Hubs receive a node's problems. Every connected peer receives the
// routes that it does not forward, so that failover needs no hub. Only changes are sent.
#pragma once
#include "base/problems.h"
#include "node/core/component.h"
#include "proto/wire/health.h"

namespace ginnel::node {

class HealthReports : Component {
 public:
  using Problems = std::vector<wire::HealthProblem>;

  explicit HealthReports(const NodeContext& context) : Component(context) {}

  // --- Application API. Call the setters periodically, since they also retry deferred reports.

  // Truncates to the limits of wire::Health, keeping errors and distinct codes first, and then
  // distinct subjects.
  void set_problems(Problems problems);
  void set_blocked_routes(std::set<Prefix> ranges);
  // The last report of this node or, on a hub, of any node. Null if there is none.
  const Problems* problems_of(const Id& node) const;
  // The nodes whose last report has a problem with this code. They may be offline by now.
  std::vector<Id> reporters_of(const ProblemCode& code) const;
  // False without a connection to the router, because its last report may be obsolete.
  bool is_blocked(const Id& router, const Prefix& range) const;

  // --- Node events

  void handle_session_up(Session& session);
  // The control stream starts again, so neither side has a report.
  void handle_session_reset(const Id& peer);
  void handle_report(const Session& session, ConstBytes body);

 private:
  bool is_gone(const Id& id) const { return !find(id) && !directory_.find(id); }
  void send_changes();
  void send_change(Session& session);

  std::optional<Problems> problems_;
  std::set<Prefix> blocked_routes_;
  std::map<Id, std::optional<wire::Health>> sent_;  // nullopt if the peer may have discarded it
  std::map<Id, wire::Health> received_;
};

}  // namespace ginnel::node

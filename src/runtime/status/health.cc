#include "runtime/status/health.h"

#include "io/clock.h"
#include "runtime/status/election_status.h"
#include "runtime/status/kv_status.h"

namespace ginnel {

Instant report_health(runtime::Engine& engine, const DaemonInfo& info) {
  constexpr Nanoseconds kIntervalPerPeer = 20ms;  // some checks visit every member
  node::Node& node = engine.node();
  doc::Status status = status_document(node.status().snapshot_without_peers(io::now()), info);
  add_election_status(node, status);
  add_kv_status(node, status);
  node::HealthReports::Problems problems;
  for (const doc::Problem& problem : status.health)
    problems.push_back({problem.code, problem.severity == "error", problem.text});
  node.health().set_problems(std::move(problems));
  return io::now() + kHealthInterval + kIntervalPerPeer * std::ssize(node.directory().peers());
}

std::optional<std::vector<doc::ReportedProblem>> reported_health(const node::Node& node,
                                                                 const Id& id) {
  const node::HealthReports::Problems* problems = node.health().problems_of(id);
  if (!problems || (id != node.self().id && !node.hub().is_registered(id))) return std::nullopt;
  std::vector<doc::ReportedProblem> out;
  for (const wire::HealthProblem& problem : *problems) {
    out.push_back({problem.code, problem.is_error ? "error" : "warning", problem.text});
  }
  return out;
}

}  // namespace ginnel

#include "local_api/status/health.h"

#include "base/printable.h"
#include "base/problems.h"
#include "io/clock.h"
#include "local_api/status/election_status.h"
#include "local_api/status/kv_status.h"
#include "local_api/status/subjects.h"
#include "node/hub/registrar.h"
#include "node/members/health_reports.h"
#include "node/node.h"
#include "node/reporting/status_view.h"

namespace ginnel {

void report_health(runtime::Engine& engine, const DaemonInfo& info) {
  node::Node& node = engine.node();
  doc::Status status = status_document(node.status().snapshot_without_peers(io::now()), info);
  add_election_status(node, status);
  add_kv_status(node, status);
  node::HealthReports::Problems problems;
  for (const doc::Problem& problem : status.health)
    problems.push_back(
        {problem.code, problem.severity == Severity::kError, problem.text, problem.subject});
  node.health().set_problems(std::move(problems));
}

std::vector<Id> peers_reporting(const node::Node& node, const ProblemCode& code) {
  std::vector<Id> out = node.health().reporters_of(code);
  std::erase_if(out, [&](const Id& id) {
    return id.is_hub() || !node.registrar() || !node.registrar()->is_registered(id);
  });
  return out;
}

std::optional<std::vector<doc::ReportedProblem>> reported_health(
    const std::optional<wire::NodeSighting>& seen, const std::string& name) {
  if (!seen || !seen->problems) return std::nullopt;
  std::vector<doc::ReportedProblem> out;
  for (const wire::HealthProblem& problem : *seen->problems) {
    // With a line break, a member could add a line in the name of another.
    out.push_back(
        {problem.code, problem.is_error ? Severity::kError : Severity::kWarning,
         printable(problem.text),
         problem.subject.empty() ? node_subject(name, seen->id.is_hub()) : problem.subject});
  }
  return out;
}

}  // namespace ginnel

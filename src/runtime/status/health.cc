#include "runtime/status/health.h"

#include "io/clock.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/election_status.h"
#include "runtime/status/kv_status.h"

namespace ginnel {

Instant report_health(runtime::Engine& engine, const DaemonInfo& info) {
  constexpr Nanoseconds kIntervalPerPeer = 20ms;  // some checks visit every member
  node::Node& node = engine.node();
  nlohmann::json status = status_json(node.status().snapshot_without_peers(io::now()), info);
  add_election_status(node, status);
  add_kv_status(node, status);
  node::HealthReports::Problems problems;
  for (const nlohmann::json& entry : status["health"]) {
    const std::string severity = string_at(entry, "severity");
    if (severity == "info") continue;
    problems.push_back({string_at(entry, "code"), severity == "error", string_at(entry, "text")});
  }
  node.health().set_problems(std::move(problems));
  return io::now() + kHealthInterval + kIntervalPerPeer * std::ssize(node.directory().peers());
}

nlohmann::json reported_health(const node::Node& node, const Id& id) {
  const node::HealthReports::Problems* problems = node.health().problems_of(id);
  if (!problems || (id != node.self().id && !node.hub().is_registered(id))) return nullptr;
  auto out = nlohmann::json::array();
  for (const wire::HealthProblem& problem : *problems) {
    out.push_back({{"code", problem.code},
                   {"severity", problem.is_error ? "error" : "warning"},
                   {"text", problem.text}});
  }
  return out;
}

}  // namespace ginnel

#include "local_api/status/subjects.h"

#include "base/join_text.h"
#include "base/problems.h"
#include "proto/wire/health.h"

namespace ginnel {

std::string node_subject(const std::string& name, bool is_hub) {
  return (is_hub ? "hub " : "node ") + name;
}

std::string router_subject(const std::set<std::string>& routers, const std::set<Prefix>& ranges) {
  constexpr std::size_t kItemsMax = 3;
  return (routers.size() == 1 ? "router " : "routers ") + join_first(routers, kItemsMax) + " (" +
         join_first(ranges, kItemsMax, &Prefix::text) + ")";
}

doc::Problem health_problem(const ProblemCode& code, const Error& error, std::string subject,
                            std::optional<Severity> severity) {
  // This node's own metrics must show the same subject as those of the hubs.
  subject.resize(std::min(subject.size(), wire::HealthProblem::kSubjectBytesMax));
  return {.code = code,
          .severity = severity.value_or(code.severity()),
          .text = error.text,
          .fix = command_hint(error),
          .subject = std::move(subject)};
}

}  // namespace ginnel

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

doc::Problem health_warning(std::string_view code, const Error& error, std::string subject) {
  // This node's own metrics must show the same subject as those of the hubs.
  subject.resize(std::min(subject.size(), wire::HealthProblem::kSubjectBytesMax));
  return {.code = std::string(code),
          .severity = "warning",
          .text = error.text,
          .fix = command_hint(error),
          .subject = std::move(subject)};
}

doc::Problem health_error(std::string_view code, const Error& error, std::string subject) {
  doc::Problem out = health_warning(code, error, std::move(subject));
  out.severity = "error";
  return out;
}

}  // namespace ginnel

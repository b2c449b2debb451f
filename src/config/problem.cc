#include "config/problem.h"

#include "base/problem_ids.h"

namespace ginnel::config {

std::string format_problem(std::string_view path, const Problem& problem) {
  std::string out(path);
  out += ":" + std::to_string(problem.position.line) + ":" +
         std::to_string(problem.position.column) + ": ";
  out += problem.text + " [" + std::string(code_name(problem.code)) + "]";
  if (!problem.suggestion.empty()) out += " did you mean \"" + problem.suggestion + "\"?";
  return out;
}

Error as_error(std::string_view path, const std::vector<Problem>& problems) {
  const std::string count =
      problems.size() == 1 ? "1 problem" : std::to_string(problems.size()) + " problems";
  return {problems.front().code, std::string(path) + ": " + count, hints::kCheckConfig};
}

}  // namespace ginnel::config

// `ginnel help CODE`, for the table of problems, hub connection errors and path reasons (`R_…`).
#include <cctype>
#include <optional>

#include "base/hub_errors.h"
#include "base/problems.h"
#include "cli/help/help.h"
#include "proto/path/reason.h"

namespace ginnel::cli {
namespace {

std::string sentence(std::string_view phrase) {
  std::string out(phrase);
  out.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(out.front())));
  return out + ".";
}

// Returns an empty string if `code` is not a path reason.
std::string reason_help(std::string_view code) {
  for (int i = 0; i < static_cast<int>(path::Reason::kCount); ++i) {
    const auto reason = static_cast<path::Reason>(i);
    if (path::reason_code(reason) != code) continue;
    const std::string fix =
        std::string(path::reason_hint(reason)) + command_hint(path::reason_remedy(reason));
    return wrapped(std::string(code) + " (path reason): " + sentence(path::reason_text(reason)) +
                       (fix.empty() ? "" : " " + sentence(fix)),
                   "") +
           "\n";
  }
  return "";
}

}  // namespace

std::vector<std::string_view> reason_codes() {
  std::vector<std::string_view> out;
  for (int i = 0; i < static_cast<int>(path::Reason::kCount); ++i)
    out.push_back(path::reason_code(static_cast<path::Reason>(i)));
  return out;
}

std::string error_help(std::string_view code) {
  if (std::string text = reason_help(code); !text.empty()) return text;
  const ProblemCode problem(code);
  const std::optional<Errc> errc = problem.errc();
  std::string text(problem.explanation());
  if (const HubErrorInfo* cause = errc ? find_hub_error(*errc) : nullptr) {
    text += (text.empty() ? "" : " ") + sentence(cause->message) + " " +
            sentence(command_hint(make_hub_error(*errc, "")));
  }
  if (text.empty()) return "";
  const std::string kind = errc ? "exit " + std::to_string(exit_code(*errc)) : "doctor";
  return wrapped(problem.name() + " (" + kind + "): " + text, "") + "\n";
}

}  // namespace ginnel::cli

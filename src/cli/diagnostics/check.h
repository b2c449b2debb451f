// The result of one `ginnel doctor` check.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace ginnel::diagnostics {

enum class Severity : std::uint8_t { kOk, kWarning, kError };

constexpr std::string_view severity_name(Severity severity) {
  switch (severity) {
    case Severity::kOk: return "ok";
    case Severity::kWarning: return "warning";
    case Severity::kError: break;
  }
  return "error";
}

struct Check {
  std::string_view code;  // identifies the check; see `ginnel help CODE`
  Severity severity = Severity::kOk;
  std::string text;
  std::string fix;  // empty if no action is needed
};

}  // namespace ginnel::diagnostics

// The result of one `ginnel doctor` check.
#pragma once
#include <string>

#include "base/problems.h"

namespace ginnel::diagnostics {

struct Check {
  ProblemCode code;  // identifies the check; see `ginnel help CODE`
  Severity severity = Severity::kOk;
  std::string text;
  std::string fix;  // empty if no action is needed
};

// A check that has failed with the severity of its code.
inline Check failed_check(const ProblemCode& code, std::string text, std::string fix) {
  return {code, code.severity(), std::move(text), std::move(fix)};
}

}  // namespace ginnel::diagnostics

// A problem in a configuration file, with its position.
#pragma once
#include <ginnel/error.h>

#include <string>
#include <string_view>
#include <vector>

namespace ginnel::config {

struct Position {
  std::uint32_t line = 1;    // 1-based
  std::uint32_t column = 1;  // 1-based, in characters
};

struct Problem {
  Position position;
  Errc code = Errc::kConfigValue;
  std::string text;        // never contains the value of a secret key
  std::string suggestion;  // closest valid key or value; may be empty
};

// `PATH:LINE:COL: TEXT [E_CONFIG_KEY] did you mean "x"?`
std::string format_problem(std::string_view path, const Problem& problem);

// Summarizes a non-empty list of problems as one Error.
Error as_error(std::string_view path, const std::vector<Problem>& problems);

}  // namespace ginnel::config

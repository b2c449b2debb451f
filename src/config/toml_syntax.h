// What parse_toml() adds to the TOML library: a limit on nesting, and errors that a person can use.
#pragma once
#include <optional>
#include <string_view>

#include "config/problem.h"

namespace ginnel::config {

// The library recurses once per part of a dotted key, so a long one would overflow the stack.
std::optional<Problem> check_toml_nesting(std::string_view text);

// Rewords the library's `description`. The file may hold secrets, so only a repeated key or a
// single character is quoted.
Problem toml_problem(Position at, std::string_view description);

}  // namespace ginnel::config

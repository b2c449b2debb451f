// The node and the daemon word their errors for the command line. This rewords them for programs.
#pragma once
#include <ginnel/error.h>

namespace ginnel::api {

// Returns true if `text` names a `ginnel` command or a command-line option.
bool mentions_command(std::string_view text);
// Replaces advice to run a command with the matching library call. Keeps the code and the cause.
Error reword_for_library(Error error);

}  // namespace ginnel::api

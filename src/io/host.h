// The host's name and the process's environment, in UTF-8. Thread-safe.
#pragma once
#include <string>

namespace ginnel::io {

// Returns an empty string on failure.
std::string host_name();
// Returns null if the variable is unset. The value is valid until the environment changes.
const char* environment(const char* name);

}  // namespace ginnel::io

// The host's name and memory, and the process's environment, in UTF-8. Thread-safe.
#pragma once
#include <cstdint>
#include <string>

namespace ginnel::io {

// Returns an empty string on failure.
std::string host_name();
// The host's physical memory, or the limit of the process's control group if that is lower.
std::uint64_t memory_limit_bytes();
// Returns null if the variable is unset. The value is valid until the environment changes.
const char* environment(const char* name);

}  // namespace ginnel::io

// Identifies a process as "PID.START_TIME", which is safe against pid reuse. Valid within one PID
// namespace.
#pragma once
#include <string>
#include <string_view>

namespace ginnel::io {

std::string current_process_identity();
// Returns false if `identity` is malformed.
bool is_process_running(std::string_view identity);

}  // namespace ginnel::io

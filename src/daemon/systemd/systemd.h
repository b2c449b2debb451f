// Integration with the service manager and the journal. The build selects systemd.cc or
// unsupported.cc according to GINNEL_WITH_SYSTEMD.
#pragma once
#include <spdlog/fwd.h>

#include <memory>

namespace ginnel::systemd {

/// Sends a state such as "READY=1" to the service manager, if there is one. See sd_notify(3).
void notify(const char* state);

/// Returns a thread-safe sink that logs to the journal, or null in a build without systemd.
std::shared_ptr<spdlog::sinks::sink> journal_sink();

}  // namespace ginnel::systemd

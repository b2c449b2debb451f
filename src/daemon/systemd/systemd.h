// Integration with the service manager and the journal. The build selects systemd.cc or
// unsupported.cc according to GINNEL_WITH_SYSTEMD.
#pragma once
#include <spdlog/fwd.h>

#include <memory>

#include "io/fd.h"

namespace ginnel::systemd {

/// Sends a state such as "READY=1" to the service manager, if there is one. See sd_notify(3).
void notify(const char* state);

/// Has the service manager, if there is one, keep a copy of `descriptor` until the service stops.
/// It replaces an earlier one.
void store_descriptor(const io::Fd& descriptor);
/// Returns the descriptor that an earlier process of the service has stored, if any, and only once.
io::Fd take_stored_descriptor();

/// Returns a thread-safe sink that logs to the journal, or null in a build without systemd.
std::shared_ptr<spdlog::sinks::sink> journal_sink();

}  // namespace ginnel::systemd

// Reports the health list of `ginnel status` to the hubs, and reads their reports. Event loop
// thread only.
#pragma once
#include "runtime/engine/engine.h"
#include "runtime/status/documents.h"

namespace ginnel {

// The delay before the first report, which would otherwise list what is merely starting.
inline constexpr Nanoseconds kHealthInterval = 3s;

// Returns the time of the next call.
Instant report_health(runtime::Engine& engine, const DaemonInfo& info);
// A node's problems as {code, severity, text}. Null if it is offline or has not reported.
nlohmann::json reported_health(const node::Node& node, const Id& id);

}  // namespace ginnel

// Reports the health list of `ginnel status` to the hubs, and reads their reports. Event loop
// thread only.
#pragma once
#include "base/problems.h"
#include "local_api/status/documents.h"
#include "proto/wire/health.h"
#include "runtime/engine/engine.h"

namespace ginnel {

// Also the delay before the first report, which would otherwise list what is merely starting.
inline constexpr Nanoseconds kHealthInterval = 3s;

void report_health(runtime::Engine& engine, const DaemonInfo& info);
// On a hub, the online peers that report a problem with this code. Other hubs do not count, because
// they would keep each other's reports alive.
std::vector<Id> peers_reporting(const node::Node& node, const ProblemCode& code);
// A node's problems, or nullopt if it is offline or has not reported.
std::optional<std::vector<doc::ReportedProblem>> reported_health(
    const std::optional<wire::NodeSighting>& seen, const std::string& name);

}  // namespace ginnel

// The responses to GET /v1/status, /v1/peers and /v1/hubs. Event loop thread only.
#pragma once
#include "runtime/engine/engine.h"
#include "runtime/status/documents.h"
#include "runtime/status/recent_warnings.h"

namespace ginnel {

// Returns the facts that do not depend on a daemon. The result refers to `rates`.
DaemonInfo engine_info(const runtime::Engine& engine, Instant started,
                       const RecentWarnings& warnings, const TrafficRates& rates);

doc::Status status_response(const node::Node& node, const DaemonInfo& info);
doc::Peers peers_response(const node::Node& node, const TrafficRates& rates);
doc::Hubs hubs_response(const node::Node& node);

}  // namespace ginnel

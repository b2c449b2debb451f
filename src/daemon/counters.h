// Collects the counters of the node and of its forwarding threads, and names them for /metrics.
#pragma once
#include "daemon/web_ui/metrics.h"
#include "runtime/engine/engine.h"

namespace ginnel::runtime {

// Forwarding must have been started.
page::Counters counters_of(Engine& engine);

}  // namespace ginnel::runtime

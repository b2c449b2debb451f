// User-facing errors for gossip operations.
#pragma once
#include <ginnel/error.h>

#include <string>

#include "proto/swim/agent.h"
#include "proto/swim/drop.h"

namespace ginnel::gossip {

// `operation` prefixes the message unless it is empty.
Error drop_error(swim::Drop reason, const std::string& operation);
// For an operation that requires AppProtocol::kGinnel.
Error metadata_unsupported_error(swim::AppProtocol app, std::string_view operation);

}  // namespace ginnel::gossip

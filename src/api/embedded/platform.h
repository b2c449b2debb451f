// What depends on the daemon's conventions or on the local API, which exist only on Linux. Each
// platform's file also defines Node::attach().
#pragma once
#include "runtime/engine/engine.h"

namespace ginnel::api {

// The directory in which nodes without Options.dir have theirs. Errors: kUsage.
Result<std::filesystem::path, Error> default_parent_directory();

// Serves the node's status until the result, which must receive the engine's events, is destroyed.
// Errors: kAlreadyRunning, kPermission, kFile, kUsage (unsupported).
Result<runtime::Engine::EventHandler, Error> serve_status(runtime::Engine& engine,
                                                          const std::filesystem::path& socket);

}  // namespace ginnel::api

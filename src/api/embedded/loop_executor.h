// The executors for a real event loop.
#pragma once
#include <ginnel/node.h>

#include "api/executor.h"
#include "io/event_loop.h"

namespace ginnel::api {

// With Loop::kManaged, start() creates an I/O thread and a handler thread. Make `events` stop
// before calling shutdown(), and keep it alive until that returns. Warnings go to standard error.
std::shared_ptr<Executor> make_executor(io::EventLoop& events, Loop loop);

// Runs `start(stop)`, which returns a Node, on a thread of its own. Canceling the future triggers
// `stop`.
Future<Result<Node, Error>> start_node(
    const std::function<Result<Node, Error>(const std::stop_token&)>& start);

}  // namespace ginnel::api

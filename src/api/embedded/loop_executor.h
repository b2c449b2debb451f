// The executors for a real event loop.
#pragma once
#include <ginnel/node.h>

#include "api/executor.h"
#include "io/event_loop.h"

namespace ginnel::api {

// With Loop::kManaged, start() creates an I/O thread and a handler thread. Make `events` stop
// before calling shutdown(), and keep it alive until that returns. Warnings go to standard error.
std::shared_ptr<Executor> make_executor(io::EventLoop& events, Loop loop);

// Like a managed one, but handlers run on the I/O thread, so they cannot wait for a Future. That
// thread calls `on_stopped` when the loop has stopped.
std::shared_ptr<Executor> make_single_threaded_executor(io::EventLoop& events,
                                                        Executor::Task on_stopped);

// See Executor::spawn().
FutureState::ThreadWait spawn_thread(Executor::Task task);

// Runs `start(stop)`, which returns a Node, on a thread of its own. Canceling the future triggers
// `stop`.
Future<Result<Node, Error>> start_node(
    const std::function<Result<Node, Error>(const std::stop_token&)>& start);

}  // namespace ginnel::api

// The executor with an I/O thread and a handler thread, for both Node and Memberlist.
#pragma once
#include "api/executor.h"
#include "io/event_loop.h"

namespace ginnel::api {

// start() creates the threads. Make `events` stop before calling shutdown(), and keep it alive
// until that returns. The I/O thread ends with `on_stopped`, which may block. Warnings go to
// standard error.
std::shared_ptr<Executor> make_threaded_executor(io::EventLoop& events,
                                                 Executor::Task on_stopped = nullptr);

// See Executor::spawn().
FutureState::ThreadWait spawn_thread(Executor::Task task);

void warn_on_stderr(const std::string& text);

}  // namespace ginnel::api

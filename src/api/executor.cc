#include "api/executor.h"

namespace ginnel::api {

void Executor::dispatch(HandlerQueue::Key key, Task task) {
  const auto state = is_forked() ? HandlerQueue::State::kClosed : queue_.push(key, task);
  if (state == HandlerQueue::State::kClosed) invoke(task);
  if (state == HandlerQueue::State::kIdle) wake_handlers();
}

bool Executor::run_handler() {
  const Task task = is_forked() ? nullptr : queue_.pop(HandlerQueue::State::kIdle);
  if (task) invoke(task);
  return task != nullptr;
}

void Executor::finish_handlers() {
  while (const Task task = queue_.pop(HandlerQueue::State::kClosed)) invoke(task);
  mute();
}

Result<void, Error> Executor::poll(TimePoint) {
  return Fail(Error{Errc::kUsage, "this node runs its own event loop",
                    "set Options.loop = ginnel::Loop::kExternal to poll it"});
}

}  // namespace ginnel::api

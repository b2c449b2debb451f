#include "api/inline_executor.h"

namespace ginnel::api {

void InlineExecutor::shutdown() {
  closed_ = true;
  in_handler_ = true;
  finish_handlers();
  leave_handlers();
}

void InlineExecutor::run_handlers() {
  if (std::exchange(in_handler_, true)) return;
  const Instant end = now() + kHandlerSlice;
  while (run_handler() && now() < end) {
  }
  leave_handlers();
}

void InlineExecutor::leave_handlers() {
  in_handler_ = false;
  if (const Task task = std::exchange(deferred_, nullptr)) task();
}

bool InlineExecutor::turn(Nanoseconds max_wait, Handlers handlers) {
  const auto has_work = [&] { return handlers == Handlers::kRun && !in_handler_ && !is_idle(); };
  if (!is_open() || !step(has_work() ? 0ns : max_wait)) return false;
  if (!has_work()) return true;
  run_handlers();
  if (!is_open()) return false;
  step(0ns);  // transmits what the handlers have sent
  if (!is_idle()) wake_handlers();
  return true;
}

bool InlineExecutor::wait_until(const Condition& condition, Nanoseconds timeout,
                                Handlers handlers) {
  const auto self = shared_from_this();
  if (!is_open()) return false;
  const Instant deadline = deadline_after(timeout);
  bool satisfied = false;
  const auto check = [&] { satisfied = condition(); };
  check_quietly(check);
  for (Instant time = now(); !satisfied && time < deadline; time = now()) {
    if (!turn(deadline - time, handlers)) return false;
    check_quietly(check);
  }
  if (!is_idle()) wake_handlers();  // the steps above may have consumed the wakeup
  return satisfied;
}

Result<void, Error> InlineExecutor::future_step(const std::future<void>&, Nanoseconds max_wait) {
  if (turn(max_wait, Handlers::kRun)) return {};
  if (!is_open()) return Fail(node_closed_error());
  return Fail(
      Error{Errc::kUsage, "a simulated node cannot block inside a handler", "use Future::then()"});
}

void InlineExecutor::run() {
  const auto self = shared_from_this();
  while (!in_handler_ && !stopped_ && turn(60s, Handlers::kRun)) {
  }
}

}  // namespace ginnel::api

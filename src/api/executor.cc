#include "api/executor.h"

#include <ginnel/remedy.h>

#include <algorithm>

#include "api/library_hints.h"

namespace ginnel::api {

Error daemon_timeout_error() {
  return {Errc::kTimeout, "timed out waiting for the daemon", Remedy::kShowStatus};
}

Instant Executor::deadline_after(Nanoseconds timeout) const {
  return now() + std::clamp(timeout, 0ns, kWaitMax);
}

Error Executor::explain(Error error) const {
  error.hint = wording_ ? wording_(error) : library_hint(error);
  return error;
}

void Executor::retry(Nanoseconds timeout, const CancelToken& token,
                     std::function<bool(bool)> attempt) {
  if (is_forked() || attempt(timeout <= 0ns)) return;
  const auto entry = std::make_shared<Retry>(Retry{deadline_after(timeout), std::move(attempt)});
  std::unique_lock lock(retries_mutex_);
  const std::uint64_t id = ++last_retry_;
  if (is_finished_ || (token && !token->on_cancel([this, id] { remove_retry(id); }))) return;
  retries_.emplace(id, entry);
  lock.unlock();
  // Sets the alarm, and covers a change since the first attempt.
  should_post_retries_ = true;
  notify();
}

void Executor::remove_retry(std::uint64_t id) {
  std::unique_lock lock(retries_mutex_);
  const auto removed = retries_.extract(id);
  lock.unlock();
}

bool Executor::wait_or_stop(const std::stop_token& stop, const Condition& condition,
                            Nanoseconds timeout, Handlers handlers) {
  // notify() alone would not wake an external loop, which sleeps in its poller.
  const std::stop_callback wake(stop, [this] { post([this] { notify(); }); });
  return wait_until([&] { return stop.stop_requested() || condition(); }, timeout, handlers);
}

void Executor::notify() {
  if (should_post_retries_ && should_post_retries_.exchange(false)) post([this] { run_retries(); });
  wake_waiters();
}

void Executor::run_retries() {
  std::unique_lock lock(retries_mutex_);
  const auto retries = retries_;
  should_post_retries_ = !retries.empty();
  lock.unlock();
  const Instant time = now();
  std::optional<Instant> next;
  for (const auto& [id, entry] : retries) {
    if (entry->attempt(entry->deadline <= time)) {
      remove_retry(id);
    } else {
      next = std::min(next.value_or(time + kConditionPollInterval), entry->deadline);
    }
  }
  if (next) set_alarm(*next);
}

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
  std::unique_lock lock(retries_mutex_);
  is_finished_ = true;
  auto retries = std::exchange(retries_, {});
  lock.unlock();
  retries.clear();  // fails their futures
  while (const Task task = queue_.pop(HandlerQueue::State::kClosed)) invoke(task);
  mute();
}

Result<void, Error> Executor::poll(TimePoint) {
  return Fail(Error{Errc::kUsage, "this node runs its own event loop",
                    "set Options.loop = ginnel::Loop::kExternal to poll it"});
}

}  // namespace ginnel::api

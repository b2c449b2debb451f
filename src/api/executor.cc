#include "api/executor.h"

#include <ginnel/remedy.h>

#include <algorithm>

#include "api/library_hints.h"
#include "base/timers.h"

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

Executor::Timer::Timer(std::shared_ptr<Executor> executor, Instant deadline, Task task)
    : executor_(std::move(executor)) {
  if (executor_->is_forked()) return;
  std::unique_lock lock(executor_->retries_mutex_);
  if (executor_->is_finished_) return;
  key_ = {deadline, ++executor_->last_id_};
  executor_->timers_.emplace(key_, std::move(task));
  const bool is_first = executor_->timers_.begin()->first == key_;
  lock.unlock();
  // Only the I/O thread can set the alarm. The alarm of an earlier timer leads to this one, even if
  // that timer is removed.
  if (is_first) executor_->post([owner = executor_.get()] { owner->run_retries(); });
}

Executor::Timer::~Timer() {
  if (executor_->is_forked()) return;
  std::unique_lock lock(executor_->retries_mutex_);
  const auto removed = executor_->timers_.extract(key_);
  lock.unlock();
}

std::optional<Instant> Executor::run_due_timers(Instant time) {
  for (;;) {
    std::unique_lock lock(retries_mutex_);
    if (timers_.empty()) return std::nullopt;
    if (const Instant next = timers_.begin()->first.first; time < next) return next;
    const auto due = timers_.extract(timers_.begin());
    lock.unlock();
    due.mapped()();
  }
}

void Executor::retry(Nanoseconds timeout, const CancelToken& token,
                     std::function<bool(bool)> attempt) {
  if (is_forked() || attempt(timeout <= 0ns)) return;
  const auto entry = std::make_shared<Retry>(Retry{deadline_after(timeout), std::move(attempt)});
  std::unique_lock lock(retries_mutex_);
  const std::uint64_t id = ++last_id_;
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
  std::optional<Instant> next = run_due_timers(time);
  for (const auto& [id, entry] : retries) {
    if (entry->attempt(entry->deadline <= time)) {
      remove_retry(id);
    } else {
      next = earlier(next, std::min(time + kConditionPollInterval, entry->deadline));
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
  const auto timers = std::exchange(timers_, {});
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

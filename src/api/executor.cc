#include "api/executor.h"

#include <algorithm>

#include "base/problem_ids.h"
#include "base/timers.h"

namespace ginnel::api {

Error daemon_timeout_error() {
  return {Errc::kTimeout, "timed out waiting for the daemon", hints::kShowStatus};
}

Instant Executor::deadline_after(Nanoseconds timeout) const {
  return now() + std::clamp(timeout, 0ns, kWaitMax);
}

Error Executor::explain(Error error) const {
  if (!wording_) return with_library_hint(std::move(error));
  error.hint = wording_(error);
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
  add_retry(timeout, token, std::move(attempt));
}

std::uint64_t Executor::add_retry(Nanoseconds timeout, const CancelToken& token,
                                  std::function<bool(bool)> attempt) {
  const auto entry = std::make_shared<Retry>(Retry{deadline_after(timeout), std::move(attempt)});
  std::unique_lock lock(retries_mutex_);
  const std::uint64_t id = ++last_id_;
  if (is_finished_ || (token && !token->on_cancel([this, id] { remove_retry(id); }))) return id;
  retries_.emplace(id, entry);
  has_retries_ = true;
  lock.unlock();
  // Sets the alarm, and covers a change since the first attempt.
  post([this] { run_retries(); });
  return id;
}

void Executor::remove_retry(std::uint64_t id) {
  std::unique_lock lock(retries_mutex_);
  const auto removed = retries_.extract(id);
  has_retries_ = !retries_.empty();
  lock.unlock();
}

bool Executor::wait_or_stop(const std::stop_token& stop, const Condition& condition,
                            Nanoseconds timeout, Handlers handlers) {
  const std::stop_callback wake(stop, [this] { post_notify(); });
  return wait_until([&] { return stop.stop_requested() || condition(); }, timeout, handlers);
}

void Executor::wait_across_turns(const std::stop_token& stop, const Condition& condition,
                                 Nanoseconds timeout, Handlers handlers) {
  if (is_forked() || stop.stop_requested() || timeout <= 0ns || condition()) return;
  const std::uint64_t id = add_retry(timeout, nullptr, [this, &condition](bool is_last) {
    if (condition()) notify();
    return is_last;
  });
  wait_or_stop(stop, condition, timeout, handlers);
  // The I/O thread may be evaluating `condition` now. If call() fails, it has stopped.
  call([&] { remove_retry(id); });
}

void Executor::end_turn() {
  if (has_retries_ && !is_forked()) check_quietly([this] { run_attempts(now()); });
}

void Executor::run_retries() {
  const Instant time = now();
  const std::optional<Instant> next_timer = run_due_timers(time);
  if (const auto next = earlier(next_timer, run_attempts(time))) set_alarm(*next);
}

std::optional<Instant> Executor::run_attempts(Instant time) {
  std::unique_lock lock(retries_mutex_);
  const auto retries = retries_;
  lock.unlock();
  std::optional<Instant> next;
  bool has_ended_any = false;
  for (const auto& [id, entry] : retries) {
    if (entry->attempt(entry->deadline <= time)) {
      remove_retry(id);
      has_ended_any = true;
    } else {
      next = earlier(next, entry->deadline);
    }
  }
  // A last attempt may leave output in the core, as a delayed metadata write does.
  if (has_ended_any) post([] {});
  return next;
}

void Executor::dispatch(HandlerQueue::Key key, Task task) {
  const auto state = is_forked() ? HandlerQueue::State::kClosed : queue_.push(key, task);
  if (state == HandlerQueue::State::kClosed) invoke(task);
  if (state == HandlerQueue::State::kIdle) wake_handlers();
}

bool Executor::run_handler() {
  if (is_forked()) return false;
  const Task task = queue_.pop(HandlerQueue::State::kIdle);
  if (task) {
    invoke(task);
  } else {
    recheck();  // is_idle() has become true
  }
  return task != nullptr;
}

void Executor::finish_handlers() {
  std::unique_lock lock(retries_mutex_);
  is_finished_ = true;
  has_retries_ = false;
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
